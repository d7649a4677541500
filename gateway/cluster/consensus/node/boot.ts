import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { LatticeError } from '../../../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../../../core/files/index.ts';
import { type Clock, repeat, type Timer } from '../../../../core/time/index.ts';
import type { Transport } from '../../transport/index.ts';
import type { Message, NodeId, Snapshot } from '../raft/index.ts';
import {
  joinSnapshot,
  type Member,
  MemberBook,
  type Recovered,
  type ReplicaStatus,
  splitSnapshot,
} from '../replica/index.ts';
import type { RaftStorage } from '../storage/index.ts';
import { type BootAnswer, bootFrameSchema, bootVerdict } from './boot-check.ts';
import type { GroupNodeOptions } from './types.ts';

const CHANNEL = 'raft-boot';
const ASK_EVERY_MS = 250;
const DISK_FILE = 'disk';
/** Who this member is. There before it votes or acknowledges anything: a snapshot, which says it too, comes later. */
const ID_FILE = 'member';
const PLAIN = { isPlain: true };
/** Index and term of what every initial member begins with. */
const FIRST = { index: 1, term: 1 };

export interface BootOptions {
  name: string;
  directory: string;
  initialMembers: GroupNodeOptions['initialMembers'];
  /** Whom to ask in place of those: the others of a group that this member has just been taken out of. */
  others?: readonly Member[] | undefined;
  /** It took part before its disk came back empty: it does not begin the group once more. */
  hasTakenPart: boolean;
  clock: Clock;
  transport: Transport;
  storage: RaftStorage;
  diskOf: (id: NodeId) => string | undefined;
  /** Snapshot of the state machine before the first command. */
  emptyState: () => Iterable<Uint8Array>;
  /** As of the state that this member has, once it takes part. */
  membersNow: () => ReplicaStatus['members'] | undefined;
  /** Whether it hears a leader. */
  hasLeader: () => boolean;
  /** Others tell who is in the group by now. */
  onMembers: (members: readonly Member[]) => void;
  /** It has applied all that it had on disk, and so knows each disk that it may have helped to make known. */
  hasRecovered: () => boolean;
  onReady: (id: NodeId) => void;
  /** It has lost its disk, and cannot take part until the group takes it in as another member. */
  onLostDisk: (error: LatticeError) => void;
  /** The group has taken out the member with that id. */
  onRemoved: (id: NodeId) => void;
  onFailed: (error: unknown) => void;
}

/** What a leader sends to each member. */
const OF_LEADER = new Set<Message['type']>(['MsgApp', 'MsgHeartbeat', 'MsgSnap']);

/**
 * How a member comes to know who it is: from its disk; or, with the others at the beginning of a group, from the configuration;
 * or, when it is taken in later, from what the leader sends it. With an empty disk it asks the others first whether it has had another.
 */
export class Boot {
  readonly disk: string;
  readonly #options: BootOptions;
  readonly #initial: Member[];
  readonly #ownId: NodeId | undefined;
  readonly #answers = new Map<string, BootAnswer>();
  #recovered: Recovered;
  #isReady = false;
  #isStopped = false;
  #hasToldOfLoss = false;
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

  /** Whom to talk to: the members as of the snapshot on disk, else those that were given. */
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
      this.#takePart(this.#ownId ?? this.#own(this.members) ?? idWithout(this.members));
      return;
    }
    this.#ask();
  }

  /** Queries the other members until this one takes part and hears a leader. */
  keepAsking(): void {
    if (!this.#isStopped) this.#asking ??= repeat(this.#options.clock, ASK_EVERY_MS, () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
    this.#asking?.cancel();
    this.#stopListening?.();
  }

  /** The leader of a group that has taken this member in says by what id, and has to know it by no other disk. */
  onRaftMessage({ type, to }: Message, peer: string): void {
    if (this.#isReady) return;
    const answer = this.#answers.get(peer);
    if (answer === undefined) this.#askOne(peer);
    const isKnown = answer?.memberId === to && (answer.knownDisk ?? this.disk) === this.disk;
    const isAnother = to !== this.#initialId && to > (this.#options.storage.formerId ?? 0);
    if (isKnown && isAnother && OF_LEADER.has(type)) this.#ready(to);
  }

  /** Whoever was taken out has to hear it from the others: the leader sends it nothing more. */
  tellRemoved({ name, id }: Member): void {
    const told = Buffer.from(JSON.stringify({ kind: 'boot-removed', memberId: id }));
    this.#options.transport.send(name, CHANNEL, told);
  }

  #own(members: readonly Member[]): NodeId | undefined {
    return members.find(({ name }) => name === this.#options.name)?.id;
  }

  /** As which the group would begin with it; undefined for one that comes later, or comes back. */
  get #initialId(): NodeId | undefined {
    return this.#options.storage.formerId === undefined ? this.#own(this.#initial) : undefined;
  }

  #ready(id: NodeId, before: Promise<void> = Promise.resolve()): void {
    const { directory, onFailed } = this.#options;
    this.#isReady = true;
    before
      .then(() => writeMirrored(join(directory, ID_FILE), `${id}\n`, PLAIN))
      .then(() => this.#takePart(id))
      .catch(onFailed);
  }

  #takePart(id: NodeId): void {
    this.#isReady = true;
    if (!this.#isStopped) this.#options.onReady(id);
  }

  #ask(): void {
    const { name: ownName, hasLeader, membersNow } = this.#options;
    // One that takes part and hears no leader may not know the one that there is by now.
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
    // Not knowing a disk says something once all is applied; knowing one always does.
    if (this.#isReady && knownDisk === undefined && !hasRecovered()) return;
    const members = membersNow()?.map(({ match: _, ...member }) => member);
    const answer = { kind: 'boot-answer', hasBegun: this.#isReady, memberId: id, knownDisk, members };
    this.#options.transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(answer)));
  }

  #judge(): void {
    const { name, storage, emptyState, hasTakenPart, onLostDisk } = this.#options;
    const id = this.#initialId;
    const voters = this.#initial.filter(({ role }) => role === 'voter').map((member) => member.name);
    const answers = [...this.#answers].flatMap(([peer, answer]) => (voters.includes(peer) ? [answer] : []));
    const verdict = bootVerdict(answers, { disk: this.disk, id, voters: voters.length });
    if (typeof verdict === 'object' && !this.#hasToldOfLoss) {
      this.#hasToldOfLoss = true;
      const detail = `The cluster knows ${name} by a different disk (${verdict.lostDisk}), and its data directory is empty.`;
      onLostDisk(new LatticeError('RAFT_STORAGE_DAMAGED', detail));
    }
    if (verdict !== 'begin' || id === undefined || this.#isReady || hasTakenPart) return;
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
    return { metadata: { confState, ...FIRST }, data: joinSnapshot(new MemberBook(this.#initial), state) };
  }
}

/**
 * An id that was taken out, for one whose own snapshot does not name it any more: nobody talks to that, and the next one that it is given is
 * greater.
 */
function idWithout(members: readonly Member[]): NodeId {
  for (let id = 1; ; id++) if (!members.some((member) => member.id === id)) return id;
}

/** Names the disk at its first use. */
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
