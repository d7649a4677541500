import { randomBytes } from 'node:crypto';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Channel, KeyPair } from '../../../core/hub/cipher.ts';
import { BODY_BYTES_MAX, packResults, unpackSections } from '../../../core/hub/envelope.ts';
import { type Greeting, REQUEST, readGreeting, SESSION_GONE, TICKET_BYTES } from '../../../core/hub/handshake.ts';
import type { Section } from '../../../core/hub/sections.ts';
import { Allowance } from './allowance.ts';
import type { Members } from './members.ts';
import type { Sender } from './receiver.ts';

const HELLO_BYTES_MAX = 1_024;
const NODES_MAX = 64;

/** A response's body, or the HTTP status of a refusal. */
export type Outcome = Buffer | number;

/** The part of a request after its header. It is read only within the sender's limits. */
interface Body {
  bytes: number;
  read(site?: string): Promise<Buffer>;
  onLimit(site: string): void;
}

/** One enrolled site. */
interface Peer {
  requests: Allowance;
  /** Handshakes have their own rate limit, so that replayed hellos cannot use up a running session's allowance. */
  hellos: Allowance;
  /** By node id: the ticket (session id) in use, and the ticket from a newer handshake that the node has not used yet. */
  nodes: Map<string, { used: string; offered: string; isBusy: boolean }>;
}

interface Session extends Channel {
  from: Omit<Sender, 'quota'>;
  counter: number;
}

interface Options {
  keys: readonly KeyPair[];
  members: Pick<Members, 'get' | 'check' | 'enrol'>;
  clock: Clock;
  deliver(from: Sender, sections: Section[]): Promise<(Uint8Array | Error)[]>;
}

/** Authenticates and limits requests. Sessions are in memory only, so no other process accepts a recorded request. */
export class Sessions {
  readonly #options: Options;
  readonly #sessions = new Map<string, Session>();
  readonly #peers = new Map<string, Peer>();

  constructor(options: Options) {
    this.#options = options;
  }

  async respond(header: Buffer, { bytes, read, onLimit }: Body): Promise<Outcome> {
    if (header[0] === REQUEST.hello)
      return bytes > HELLO_BYTES_MAX ? 413 : this.#greet(Buffer.concat([header, await read()]));
    if (header[0] !== REQUEST.sections) return 400;
    const [ticket, counter] = [header.toString('hex', 1, 1 + TICKET_BYTES), header.readUInt32BE(1 + TICKET_BYTES)];
    const { from } = this.#valid(ticket, counter) ?? {};
    if (from === undefined) return SESSION_GONE;
    const receive = async (): Promise<Outcome> => this.#receive(ticket, counter, await read(from.site));
    const outcome = await this.#peerOf(from.id).requests.run(bytes, receive);
    if (outcome === undefined) onLimit(from.site);
    return outcome ?? 429;
  }

  async #greet(request: Buffer): Promise<Outcome> {
    const { keys, members } = this.#options;
    const greeting = keys.map((key) => readGreeting(key, request)).find(Boolean);
    if (greeting === undefined) return 403;
    try {
      const { id, state } = members.check(greeting);
      const response = await this.#peerOf(id).hellos.run(0, async () => {
        if (state === 'invited') await members.enrol(greeting);
        return this.#offer(greeting);
      });
      return response ?? 429;
    } catch (error) {
      return greeting.respond(packResults([error as Error])).response;
    }
  }

  #offer({ hello: { name, id, node }, respond }: Greeting): Buffer {
    const { nodes } = this.#peerOf(id);
    if (nodes.size >= NODES_MAX && !nodes.has(node))
      throw new LatticeError('HUB_REFUSED', `A site may have ${NODES_MAX} nodes.`);
    const tickets = nodes.getOrInsertComputed(node, () => ({ used: '', offered: '', isBusy: false }));
    const ticket = randomBytes(TICKET_BYTES);
    const { channel, response } = respond(packResults([ticket]));
    this.#sessions.delete(tickets.offered);
    tickets.offered = ticket.toString('hex');
    this.#sessions.set(tickets.offered, { ...channel, from: { site: name, id, node }, counter: 0 });
    return response;
  }

  async #receive(ticket: string, counter: number, body: Buffer): Promise<Outcome> {
    // Checked again, since a revocation or a copy of this request may have arrived while the body did.
    const valid = this.#valid(ticket, counter);
    if (valid === undefined) return SESSION_GONE;
    const { session, from } = valid;
    const { nodes, requests } = this.#peerOf(from.id);
    const plain = session.decrypt(counter, body);
    session.counter = counter;
    const node = nodes.get(from.node);
    // One request per node at a time. If a node times out and retries, the retry must not overtake the original that is still running.
    if (node === undefined || node.isBusy) return 429;
    // Charges the maximum body size, and refunds the excess after unpacking, so that a body which fails to decompress is not free.
    requests.charge(BODY_BYTES_MAX);
    const sections = unpackSections(plain);
    requests.charge(sections.reduce((sum, section) => sum + section.body.length, -BODY_BYTES_MAX));
    node.isBusy = true;
    try {
      const results = await this.#options.deliver(from, sections);
      // Replace the node's old session with the new one, unless the sender was refused as a possible clone of the site. A clone has the
      // same node id, and would otherwise end the original's session.
      if (ticket === node.offered && !['HUB_COPY', 'HUB_CHECKING'].includes(codeOf(results[0]))) {
        this.#sessions.delete(node.used);
        [node.used, node.offered] = [ticket, ''];
      }
      return session.encrypt(counter, packResults(results));
    } finally {
      node.isBusy = false;
    }
  }

  #valid(ticket: string, counter: number): { session: Session; from: Sender } | undefined {
    const session = this.#sessions.get(ticket);
    if (session === undefined || counter <= session.counter) return undefined;
    const member = this.#options.members.get(session.from.site);
    if (member?.id !== session.from.id || member.state !== 'connected') return undefined;
    return { session, from: { ...session.from, quota: member.quota } };
  }

  #peerOf(id: string): Peer {
    const allowance = () => new Allowance(this.#options.clock);
    return this.#peers.getOrInsertComputed(id, () => ({
      requests: allowance(),
      hellos: allowance(),
      nodes: new Map(),
    }));
  }
}
