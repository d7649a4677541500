import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { pino } from 'pino';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { Membership, membershipConfigSchema } from '../../../../gateway/cluster/membership/index.ts';
import type { TcpTransport } from '../../../../gateway/cluster/transport/index.ts';
import { elapse } from '../../../support/fast-clock.ts';
import { Gateways, SITE_KEY } from '../transport/gateways.ts';

const HOST = '127.0.0.1';
const LOOK_MS = 5;

interface Gateway {
  membership: Membership;
  transport: TcpTransport;
}

/** Gateways on loopback, each with a transport and a UDP socket. */
export class MembershipSite {
  readonly #transports = new Gateways();
  readonly #gateways = new Map<string, Gateway>();
  readonly #config: Record<string, unknown>;
  readonly told: { gateway: string; fields: Record<string, unknown> }[] = [];

  constructor(config: Record<string, unknown> = {}) {
    this.#config = config;
  }

  async add(name: string, config: Record<string, unknown> = {}): Promise<Membership> {
    const own = { site: 'home', name };
    const transport = await this.#transports.open(own);
    const write = (line: string): void => {
      this.told.push({ gateway: name, fields: JSON.parse(line) });
    };
    const membership = new Membership({
      config: membershipConfigSchema.parse({ ...this.#config, ...config }),
      own,
      siteKey: SITE_KEY,
      host: HOST,
      connections: transport,
      address: `${HOST}:${transport.address.port}`,
      clock: systemClock,
      random: seededRandom(name),
      log: pino({ level: 'info' }, { write }),
    });
    await membership.start();
    this.#gateways.set(name, { membership, transport });
    return membership;
  }

  /** Gives every gateway the member list, as consensus would. */
  agree(names: readonly string[] = [...this.#gateways.keys()]): void {
    for (const [own, { membership, transport }] of this.#gateways) {
      for (const name of names) {
        const other = this.#gateways.get(name);
        if (name !== own && other !== undefined) {
          transport.setPeer({ name, host: HOST, port: other.transport.address.port });
        }
      }
      membership.setMembers(names.map((name) => ({ name, host: HOST })));
    }
  }

  of(name: string): Membership {
    return this.#gateways.get(name)!.membership;
  }

  /** Simulates a crash: no leave message is sent, and the ports refuse connections. */
  async kill(name: string): Promise<void> {
    const { membership, transport } = this.#gateways.get(name)!;
    this.#gateways.delete(name);
    membership.setMembers([]);
    await Promise.all([membership.stop(), transport.stop()]);
  }

  async leave(name: string): Promise<void> {
    const { membership, transport } = this.#gateways.get(name)!;
    this.#gateways.delete(name);
    await membership.stop();
    await transport.stop();
  }

  /** Polls until the condition holds. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await elapse(LOOK_MS);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#gateways.values()].map(({ membership }) => membership.stop()));
    await this.#transports.close();
  }
}

/** Sends raw datagrams. */
export async function throwAt(port: number, packets: readonly Uint8Array[]): Promise<void> {
  const socket = createSocket('udp4');
  for (const packet of packets) {
    const { promise, resolve } = Promise.withResolvers<void>();
    socket.send(packet, port, HOST, () => resolve());
    await promise;
  }
  const closed = once(socket, 'close');
  socket.close();
  await closed;
}
