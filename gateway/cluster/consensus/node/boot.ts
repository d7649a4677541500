import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../../../core/base/files/index.ts';
import { type Clock, repeat, type Timer } from '../../../../core/base/time/index.ts';
import type { Transport } from '../../transport/index.ts';
import type { Message, NodeId, Snapshot } from '../raft/index.ts';
import {
  joinSnapshot,
  type Member,
  MemberRegistry,
  type Recovered,
  type ReplicaStatus,
  splitSnapshot,
} from '../replica/index.ts';
import type { RaftStorage } from '../storage/index.ts';
import { type BootResponse, bootFrameSchema, bootVerdict } from './boot-check.ts';
import type { GroupNodeOptions } from './types.ts';

const CHANNEL = 'raft-boot';
const ASK_EVERY_MS = 250;
const DISK_FILE = 'disk';
/**
 * Holds this member's id. Written before the member votes or acknowledges anything; the snapshot, which also has the id, comes
 * later.
 */
const ID_FILE = 'member';
const PLAIN = { isPlain: true };
/** Index and term of the initial snapshot. */
const FIRST = { index: 1, term: 1 };

export interface BootOptions {
  name: string;
  directory: string;
  initialMembers: GroupNodeOptions['initialMembers'];
  /** Peers to query instead of `initialMembers`: the rest of the group that this member was just removed from. */
  others?: readonly Member[] | undefined;
  /**
   * Whether the member was active earlier in this process. If so, an empty disk means data loss, and it must not bootstrap the
   * group.
   */
  wasMember: boolean;
  clock: Clock;
  transport: Transport;
  storage: RaftStorage;
  diskOf: (id: NodeId) => string | undefined;
  /** Snapshot of the state machine before the first command. */
  emptyState: () => Iterable<Uint8Array>;
  /** The members in this replica's state; undefined until it is active. */
  membersNow: () => ReplicaStatus['members'] | undefined;
  hasLeader: () => boolean;
  /** Called when a peer reports the current members. */
  onMembers: (members: readonly Member[]) => void;
  /** Whether the replica has applied its whole stored log, and so knows every disk id that it may have helped to commit. */
  hasRecovered: () => boolean;
  onReady: (id: NodeId) => void;
  /** The disk was lost. The member cannot take part until the group adds it under a new id. */
  onLostDisk: (error: LatticeError) => void;
  onRemoved: (id: NodeId) => void;
  onFailed: (error: unknown) => void;
}

/** Message types that only a leader sends. */
const LEADER_MESSAGE_TYPES = new Set<Message['type']>(['MsgApp', 'MsgHeartbeat', 'MsgSnap']);

/**
 * Determines this member's id: from its disk, from the configuration when bootstrapping a group, or from the leader's messages
 * when it is added later. With an empty disk, it first asks its peers whether they know it by another disk.
 */
export class Boot {
  readonly disk: string;
  readonly #options: BootOptions;
  readonly #initial: Member[];
  readonly #ownId: NodeId | undefined;
  readonly #answers = new Map<string, BootResponse>();
  #recovered: Recovered;
  #isReady = false;
  #isStopped = false;
  #hasReportedLoss = false;
  #asking: Timer | undefined;
  #stopListening: (() => void) | undefined;

  static async open(options: BootOptions): Promise<Boot> {
    const { directory, storage } = options;
    return new Boot(options, await diskName(directory), storage.isNew ? undefined : await readOwnId(directory));
  }

  private constructor(options: BootOptions, disk: string, ownId: NodeId | undefined) {
    this.#options = options;
    this.disk = disk;
    this.#ownId = ownId;
    this.#recovered = options.storage.recovered;
    const sorted = [...options.initialMembers].sort((a, b) => (a.name < b.name ? -1 : 1));
    this.#initial = sorted.map(({ name, address, role = 'voter' }, at) => ({ id: at + 1, name, address, role }));
  }

  get recovered(): Recovered {
    return this.#recovered;
  }

  /** The peers to contact: the members in the stored snapshot, or else the given ones. */
  get members(): readonly Member[] {
    const { snapshot } = this.#recovered;
    if (snapshot !== undefined) return splitSnapshot(snapshot.data).book.list;
    return this.#options.others ?? this.#initial;
  }

  start(): void {
    const { transport, storage } = this.#options;
    this.#stopListening = transport.onFrame(CHANNEL, (peer, bytes) => this.#onFrame(peer, bytes));
    this.keepAsking();
    if (!storage.isNew) {
      this.#activate(this.#ownId ?? this.#own(this.members) ?? idWithout(this.members));
      return;
    }
    this.#ask();
  }

  /** Keeps querying the other members until this member is active and has heard from a leader. */
  keepAsking(): void {
    if (!this.#isStopped) this.#asking ??= repeat(this.#options.clock, ASK_EVERY_MS, () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
    this.#asking?.cancel();
    this.#stopListening?.();
  }

  /** Lets a newly added member learn its id from the leader's messages, unless the leader has another disk id on record for it. */
  onRaftMessage({ type, to }: Message, peer: string): void {
    if (this.#isReady) return;
    const answer = this.#answers.get(peer);
    if (answer === undefined) this.#askOne(peer);
    const isKnown = answer?.memberId === to && (answer.knownDisk ?? this.disk) === this.disk;
    const isAnother = to !== this.#initialId && to > (this.#options.storage.formerId ?? 0);
    if (isKnown && isAnother && LEADER_MESSAGE_TYPES.has(type)) this.#ready(to);
  }

  /** Notifies a removed member, which gets no more Raft messages from the leader. */
  notifyRemoved({ name, id }: Member): void {
    const told = Buffer.from(JSON.stringify({ kind: 'boot-removed', memberId: id }));
    this.#options.transport.send(name, CHANNEL, told);
  }

  #own(members: readonly Member[]): NodeId | undefined {
    return members.find(({ name }) => name === this.#options.name)?.id;
  }

  /** This member's id in a new group; undefined if it joins later or rejoins. */
  get #initialId(): NodeId | undefined {
    return this.#options.storage.formerId === undefined ? this.#own(this.#initial) : undefined;
  }

  #ready(id: NodeId, before: Promise<void> = Promise.resolve()): void {
    const { directory, onFailed } = this.#options;
    this.#isReady = true;
    before
      .then(() => writeMirrored(join(directory, ID_FILE), `${id}\n`, PLAIN))
      .then(() => this.#activate(id))
      .catch(onFailed);
  }

  #activate(id: NodeId): void {
    this.#isReady = true;
    if (!this.#isStopped) this.#options.onReady(id);
  }

  #ask(): void {
    const { name: ownName, hasLeader, membersNow } = this.#options;
    // Keep asking while there is no leader: the current leader may be a member that we do not know yet.
    if (this.#isReady && hasLeader()) {
      this.#asking?.cancel();
      this.#asking = undefined;
      return;
    }
    for (const { name } of membersNow() ?? this.members) if (name !== ownName) this.#askOne(name);
    if (!this.#isReady) this.#judge();
  }

  #askOne(peer: string): void {
    const question = Buffer.from(JSON.stringify({ kind: 'boot-question', disk: this.disk }));
    this.#options.transport.send(peer, CHANNEL, question);
  }

  #onFrame(peer: string, bytes: Buffer): void {
    const frame = bootFrameSchema.safeParse(parseJson(bytes)).data;
    if (frame?.kind === 'boot-question') this.#answer(peer);
    if (frame?.kind === 'boot-removed') this.#options.onRemoved(frame.memberId);
    if (frame?.kind === 'boot-answer' && !this.#options.hasLeader()) this.#options.onMembers(frame.members ?? []);
    if (frame?.kind !== 'boot-answer' || this.#isReady || !this.#options.storage.isNew) return;
    this.#answers.set(peer, frame);
    this.#judge();
  }

  #answer(peer: string): void {
    const { membersNow, hasRecovered } = this.#options;
    const id = (membersNow() ?? this.members).find(({ name }) => name === peer)?.id;
    const knownDisk = id === undefined ? undefined : this.#options.diskOf(id);
    // Do not answer yet: "no disk on record" is reliable only after the whole log is applied.
    if (this.#isReady && knownDisk === undefined && !hasRecovered()) return;
    const members = membersNow()?.map(({ match: _, ...member }) => member);
    const answer = { kind: 'boot-answer', hasBegun: this.#isReady, memberId: id, knownDisk, members };
    this.#options.transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(answer)));
  }

  #judge(): void {
    const { name, storage, emptyState, wasMember, onLostDisk } = this.#options;
    const id = this.#initialId;
    const voters = this.#initial.filter(({ role }) => role === 'voter').map((member) => member.name);
    const answers = [...this.#answers].flatMap(([peer, answer]) => (voters.includes(peer) ? [answer] : []));
    const verdict = bootVerdict(answers, { disk: this.disk, id, voters: voters.length });
    if (typeof verdict === 'object' && !this.#hasReportedLoss) {
      this.#hasReportedLoss = true;
      const detail = `The cluster knows ${name} by a different disk (${verdict.lostDisk}), and its data directory is empty.`;
      onLostDisk(new LatticeError('RAFT_STORAGE_DAMAGED', detail));
    }
    if (verdict !== 'begin' || id === undefined || this.#isReady || wasMember) return;
    const snapshot = this.#firstSnapshot(emptyState());
    const hardState = { term: FIRST.term, vote: 0, commit: FIRST.index };
    const persisted = storage.persist({ snapshot, hardState, entries: [] }).then(() => {
      this.#recovered = { snapshot, hardState, entries: [] };
    });
    this.#ready(id, persisted);
  }

  #firstSnapshot(state: Iterable<Uint8Array>): Snapshot {
    const ids = (role: Member['role']): NodeId[] => this.#initial.filter((it) => it.role === role).map(({ id }) => id);
    const confState = {
      voters: ids('voter'),
      learners: ids('learner'),
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    return { metadata: { confState, ...FIRST }, data: joinSnapshot(new MemberRegistry(this.#initial), state) };
  }
}

/**
 * The lowest unused id, as a placeholder for a removed member that its own snapshot no longer lists. No peer sends to that id,
 * and the member gets a higher one when it is added again.
 */
function idWithout(members: readonly Member[]): NodeId {
  for (let id = 1; ; id++) if (!members.some((member) => member.id === id)) return id;
}

/** Reads the disk id, generating it on first use. */
async function diskName(directory: string): Promise<string> {
  const path = join(directory, DISK_FILE);
  const known = await readIfThere(path);
  if (known !== undefined) return known;
  const name = randomUUID();
  await writeMirrored(path, `${name}\n`, PLAIN);
  return name;
}

/** Undefined if the file is missing or holds no id. */
export async function readOwnId(directory: string): Promise<NodeId | undefined> {
  const text = await readIfThere(join(directory, ID_FILE));
  return /^[1-9]\d*$/.test(text ?? '') ? Number(text) : undefined;
}

async function readIfThere(path: string): Promise<string | undefined> {
  return (await loadMirrored(path, (content) => content.toString().trim(), PLAIN)) || undefined;
}

function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString());
  } catch {
    return undefined;
  }
}
