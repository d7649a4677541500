import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { isForked } from '../../core/protocol/index.ts';
import type { PeerWatch } from './peer-watch.ts';
import { ACK, type Beat, encode, type Network } from './protocol.ts';
import { Receiver, type ReceiverOptions } from './receiver.ts';
import type { Copy, CopyDisk, CopyFiles, HeldCopies } from './types.ts';

export interface HolderOptions {
  brokerId: string;
  disk: CopyDisk;
  network: Network;
  peers: PeerWatch;
  log: Logger;
}

interface Entry {
  copy: Copy;
  /** Whether each is announced to the peers. */
  doneBy: Map<string, boolean>;
  /** The `state` and `isLongest` that the users last heard of. */
  reported?: string;
  replayed?: { end: number; opened: ReturnType<Copy['open']> } | undefined;
}

/** At this many ended copies, the broker takes no new copy until their users are done. */
const ENDED_MAX = 16;

/** The copies that this broker holds for its peers. */
export class Holder implements HeldCopies {
  readonly #options: HolderOptions;
  readonly #receivers = new Map<string, Receiver>();
  readonly #ended = new Set<CopyFiles>();
  /**
   * For each ended copy, the other holders' latest heartbeats when it ended. These may understate the length of their copies, so choosing
   * the longest copy waits for newer heartbeats.
   */
  readonly #staleBeats = new WeakMap<CopyFiles, Beat[]>();
  readonly #entries = new WeakMap<CopyFiles, Entry>();
  readonly #users = new Map<string, (copy: Copy) => void>();
  /** Still announced, so that a holder that was offline does not repeat the users' work. */
  #deleted: Beat['held'] = [];

  constructor(options: HolderOptions) {
    this.#options = options;
    for (const files of options.disk.found) {
      if (files.label.isEnded || this.#receivers.has(files.label.origin)) this.#ended.add(files);
      else this.receiverOf(files.label.origin, files);
    }
  }

  get bytes(): number {
    return this.#files().reduce((sum, { log }) => sum + log.bytes, 0);
  }

  list(): Copy[] {
    return this.#listed().map(({ copy }) => copy);
  }

  use(user: string, onChange: (copy: Copy) => void): void {
    this.#users.set(user, onChange);
  }

  announced(): Beat['held'] {
    return [...this.#listed().map(announce), ...this.#deleted];
  }

  receiverOf(origin: string, files?: CopyFiles): Receiver {
    const { disk, network, peers, log } = this.#options;
    return this.#receivers.getOrInsertComputed(origin, () => {
      const create: ReceiverOptions['create'] = async (journal, from) => {
        if (this.#ended.size < ENDED_MAX) return disk.create({ origin, ...journal, isEnded: false }, from);
        throw new LatticeError('LOG_FULL', `${ENDED_MAX} copies of lost journals are still being recovered.`);
      };
      const onEnded = (ended: CopyFiles): void => {
        const beats = peers.beats().flatMap(([id, beat]) => (id === origin ? [] : beat));
        this.#staleBeats.set(ended, beats);
        this.#ended.add(ended);
      };
      const receiver = new Receiver({
        origin,
        files,
        create,
        onEnded,
        log,
        send: (ack) => network.send(origin, ACK, encode(ack)),
      });
      receiver.start();
      return receiver;
    });
  }

  onRemoved(origins: readonly string[]): void {
    for (const origin of origins) this.#receivers.get(origin)?.retire();
  }

  onUnreachable(origins: readonly string[]): void {
    for (const origin of origins) this.#receivers.get(origin)?.onUnreachable();
  }

  tick(): void {
    const { peers } = this.#options;
    for (const [origin, receiver] of this.#receivers) if (peers.isMute(origin)) receiver.setHolders(undefined);
    this.onUnreachable(peers.ids.filter((id) => !peers.isHeard(id)));
    for (const files of this.#ended) this.#deleteIfDone(files);
    for (const entry of this.#listed()) {
      const { copy } = entry;
      const reported = `${copy.state} ${copy.state === 'live' || copy.isLongest}`;
      if (reported === entry.reported) continue;
      entry.reported = reported;
      if (copy.state === 'live') entry.replayed = undefined;
      for (const onChange of this.#users.values()) onChange(copy);
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#receivers.values()].map((receiver) => receiver.stop()));
    await Promise.all(this.#files().map(({ log }) => log.close()));
  }

  #files(): CopyFiles[] {
    return [
      ...this.#ended,
      ...[...this.#receivers.values()].flatMap(({ files, previous }) => [previous ?? [], files ?? []].flat()),
    ];
  }

  #listed(): Entry[] {
    return this.#files().flatMap((files) => (files.hasCheckpoint ? this.#entryOf(files) : []));
  }

  /** The other brokers' copies of the same journal as `copy`, except those whose records have diverged from it, as after a restore. */
  #rivalsOf(copy: Copy): (Beat['held'][number] & { holder: string })[] {
    return this.#options.peers
      .beats()
      .flatMap(([holder, { held }]) => held.map((each) => ({ ...each, holder })))
      .filter((each) => each.origin === copy.origin && each.incarnation === copy.incarnation && !isForked(each, copy));
  }

  #deleteIfDone(files: CopyFiles): void {
    const entry = this.#entryOf(files);
    const { copy, doneBy } = entry;
    for (const rival of this.#rivalsOf(copy))
      if (rival.end >= copy.end) for (const user of rival.doneBy) doneBy.set(user, true);
    if (doneBy.size === 0 || [...this.#users.keys()].some((user) => !doneBy.has(user))) return;
    this.#ended.delete(files);
    this.#deleted = [announce(entry), ...this.#deleted].slice(0, ENDED_MAX);
    files
      .delete()
      .catch((error: unknown) => this.#options.log.warn({ reason: messageOf(error) }, 'could not delete a copy'));
  }

  #entryOf(files: CopyFiles): Entry {
    const known = this.#entries.get(files);
    if (known !== undefined) return known;
    const { brokerId, peers } = this.#options;
    const { label, log } = files;
    const isEnded = (): boolean => this.#ended.has(files);
    const receivers = this.#receivers;
    const rivals = (): { end: number; holder: string }[] => this.#rivalsOf(copy);
    const awaitsBeat = (): boolean => peers.beats().some(([, beat]) => this.#staleBeats.get(files)?.includes(beat));
    const copy: Copy = {
      origin: label.origin,
      get incarnation() {
        return label.incarnation;
      },
      get end() {
        return log.durablePosition;
      },
      get runs() {
        return label.runs;
      },
      get state() {
        if (isEnded()) return 'ended';
        return peers.isLost(label.origin) ? 'unreachable' : 'live';
      },
      get holders() {
        return log.gaps.some(({ toPosition }) => toPosition >= log.firstPosition) ? undefined : label.holders;
      },
      get isLongest() {
        if (awaitsBeat()) return false;
        return !rivals().some(({ end, holder }) => end > copy.end || (end === copy.end && holder < brokerId));
      },
      get isConfirmed() {
        return !isEnded() && receivers.get(label.origin)?.isConfirmed === true;
      },
      open() {
        if (entry.replayed?.end === copy.end) return entry.replayed.opened;
        const opened = files.replay().then((state) => ({ state, log }));
        entry.replayed = { end: copy.end, opened };
        opened.catch(() => {
          entry.replayed = undefined;
        });
        return opened;
      },
      done: (user, isShared = true) => void (isEnded() && entry.doneBy.set(user, isShared)),
    };
    const entry: Entry = { copy, doneBy: new Map() };
    this.#entries.set(files, entry);
    return entry;
  }
}

function announce({ copy: { origin, incarnation, end, runs, state }, doneBy }: Entry): Beat['held'][number] {
  const users = [...doneBy.keys()].filter((user) => doneBy.get(user));
  // `runs` serves to compare the copies of a lost broker's journal. Omit it while that broker is alive, to keep heartbeats short.
  return { origin, incarnation, end, doneBy: users, ...(state !== 'live' && { runs }) };
}
