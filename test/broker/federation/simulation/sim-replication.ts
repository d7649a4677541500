import { pino } from 'pino';
import { CommitQueue } from '../../../../broker/persistence/journal/commit-queue.ts';
import type { Network } from '../../../../broker/replication/protocol.ts';
import { Replication } from '../../../../broker/replication/replication.ts';
import type { Copy, CopyFiles, CopyLabel } from '../../../../broker/replication/types.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import type { RecordRun } from '../../../../core/base/wal/index.ts';
import { appendRuns, type Runs } from '../../../../core/protocol/index.ts';
import { SimDisk, SimLog } from './sim-disk.ts';
import { SimMesh } from './sim-mesh.ts';

/** The simulated state is the list of the ids of all records below `from`. */
interface Checkpoint {
  from: number;
  ids: string[];
}

interface StoredCopy {
  label: CopyLabel;
  disk: SimDisk;
  checkpoint?: Checkpoint;
}

/** What survives a crash, besides the broker's journal. */
interface Machine {
  copies: Set<StoredCopy>;
  runs: Runs;
  replayFrom: number;
  isFull: boolean;
}

interface Process {
  replication: Replication;
  queue: CommitQueue;
  logs: SimLog[];
  applied: number;
  /** Incremented when the broker closes its clients' connections. */
  evictions: number;
  isDead: boolean;
}

const idOf = (record: Uint8Array): string => JSON.parse(Buffer.from(record).toString()).id;
const newMachine = (): Machine => ({ copies: new Set(), runs: [], replayFrom: 0, isFull: false });

/** Production replication and commit queues on top of the simulated federation. */
export class SimReplication {
  readonly mesh: SimMesh;
  readonly ids: string[];
  readonly machines = new Map<string, Machine>();
  readonly processes = new Map<string, Process>();
  readonly acknowledged: { origin: string; id: string; isSingle: boolean }[] = [];
  /** The records that users have taken from ended copies. */
  readonly recovered = new Set<string>();
  readonly violations: string[] = [];
  lossRate = 0;
  /** Whether users finish with ended copies. */
  isRecovering = true;
  #published = 0;
  #boots = 0;

  private constructor(mesh: SimMesh, ids: string[]) {
    this.mesh = mesh;
    this.ids = ids;
  }

  /** `local` brokers run without replication. */
  static async start(seed: string, count: number, local: string[] = []): Promise<SimReplication> {
    const ids = [...'abcde'.slice(0, count)];
    const edges = ids.flatMap((a, at) => ids.slice(at + 1).map((b): [string, string] => [a, b]));
    const limits = { keepAliveMs: 2_000, refreshMs: 30_000, retainedCompareMs: 30_000 };
    const site = new SimReplication(await SimMesh.start({ seed, edges, delayMs: 2, jitterMs: 4, limits }), ids);
    for (const id of ids) site.machines.set(id, newMachine());
    for (const id of ids) if (!local.includes(id)) site.#boot(id);
    return site;
  }

  machine(id: string): Machine {
    return this.machines.get(id) as Machine;
  }

  replication(id: string): Replication {
    return (this.processes.get(id) as Process).replication;
  }

  stateOf(id: string): string | undefined {
    return this.processes.get(id)?.replication.state().state;
  }

  /** Checks at the moment of the acknowledgement that a second disk has the record, or that the broker admits to one copy. */
  publish(origin: string, paddingBytes = 0): void {
    const process = this.processes.get(origin);
    if (process === undefined || this.stateOf(origin) === 'stopped') return;
    const id = `${this.#published++}`;
    const { evictions } = process;
    const committed = (position: number): void => {
      process.applied = position + 1;
      if (process.isDead || process.evictions !== evictions) return;
      const isSingle = this.stateOf(origin) === 'single';
      this.acknowledged.push({ origin, id, isSingle });
      if (!isSingle && !this.ids.some((holder) => this.heldBy(holder, origin).has(id)))
        this.violations.push(`${origin} acknowledged ${id} without a second copy`);
    };
    const record = Buffer.from(JSON.stringify({ messages: [], id, padding: 'x'.repeat(paddingBytes) }));
    process.queue.append(record, committed, () => {});
  }

  /** The records of `origin` that can be recovered from the disk of `holder`. */
  heldBy(holder: string, origin: string): Set<string> {
    const copies = [...this.machine(holder).copies].filter(({ label }) => label.origin === origin);
    return new Set(copies.flatMap((copy) => this.#replay(copy)));
  }

  journalOf(id: string): string[] {
    return this.mesh.broker(id).disk.records.map(idOf);
  }

  /** The origin writes a checkpoint, and trims its journal. */
  checkpoint(id: string): void {
    const applied = this.processes.get(id)?.applied;
    if (applied === undefined) return;
    this.machine(id).replayFrom = applied;
    const { disk } = this.mesh.broker(id);
    disk.firstPosition = Math.max(disk.firstPosition, applied - 3);
  }

  kill(id: string): void {
    const process = this.processes.get(id) as Process;
    process.isDead = true;
    for (const log of process.logs) log.die();
    this.processes.delete(id);
    this.mesh.kill(id);
    void process.replication.stop();
  }

  /** `restore` rolls the journal back under the same incarnation; `power cut` keeps the journal under a new one. */
  async revive(id: string, after: 'crash' | 'wipe' | 'restore' | 'power cut'): Promise<void> {
    const broker = this.mesh.broker(id);
    const { disk } = broker;
    if (after === 'wipe') this.machines.set(id, newMachine());
    if (after === 'power cut') broker.incarnation += '+';
    if (after === 'restore') {
      disk.records.length = Math.max(disk.firstPosition, disk.records.length - 2);
      disk.cursors.clear();
      this.machine(id).replayFrom = Math.min(this.machine(id).replayFrom, disk.records.length);
    }
    broker.renewIncarnation = async () => {
      broker.incarnation += '+';
    };
    await this.mesh.revive(id, { withEmptyDisk: after === 'wipe' });
    this.#boot(id);
  }

  #replay({ checkpoint, disk, label }: StoredCopy): string[] {
    if (checkpoint === undefined) return [];
    if (disk.firstPosition > checkpoint.from || disk.records.length < checkpoint.from)
      this.violations.push(`a copy of ${label.origin} lacks records that its checkpoint needs`);
    return [...checkpoint.ids, ...disk.records.slice(checkpoint.from).map(idOf)];
  }

  #boot(id: string): void {
    const { mesh } = this;
    const [broker, node, machine] = [mesh.broker(id), mesh.node(id), this.machine(id)];
    const { journal, disk } = broker;
    const network: Network = {
      send: (to, kind, body) => process.isDead || mesh.random.next() < this.lossRate || node.send(to, kind, body),
      onDatagram: (kind, handler) => node.onDatagram(kind, handler),
      reachable: () => node.reachable,
      onReachableChanged: (callback) => node.onReachableChanged(callback),
    };
    const process = { logs: [], applied: journal.durablePosition, evictions: 0, isDead: false } as unknown as Process;
    for (const copy of machine.copies) if (copy.checkpoint === undefined) machine.copies.delete(copy);
    const create = async (label: CopyLabel, from: number): Promise<CopyFiles> => {
      await this.#diskTime(process, machine);
      const copy = { label: { ...label }, disk: new SimDisk() };
      copy.disk.records.length = copy.disk.firstPosition = from;
      machine.copies.add(copy);
      return this.#open(process, machine, copy);
    };
    machine.runs = appendRuns(machine.runs, [[`${this.#boots++}`, journal.durablePosition]]);
    process.queue = new CommitQueue(journal, mesh.clock);
    process.replication = new Replication({
      brokerId: id,
      site: 'site',
      peers: this.ids.filter((other) => other !== id),
      source: {
        log: journal,
        runs: machine.runs,
        incarnation: () => broker.incarnation,
        onRollback: (holder) => node.onRollback(holder),
        neededFrom: async () => process.applied,
        replayFrom: () => machine.replayFrom,
        applied: () => process.applied,
        *checkpoint() {
          const from = process.applied;
          const bytes = Buffer.from(JSON.stringify({ from, ids: disk.records.slice(0, from).map(idOf) }));
          for (let at = 0; at < bytes.length; at += 300) yield bytes.subarray(at, at + 300);
        },
      },
      disk: { found: [...machine.copies].map((copy) => this.#open(process, machine, copy)), create },
      network,
      release: (until) => process.queue.release(until),
      onState: (state) => {
        if (state === 'stopped') process.evictions += 1;
      },
      clock: mesh.clock,
      random: mesh.random.fork(`${id} ${mesh.clock.monotonicMs()}`),
      log: pino({ level: 'silent' }),
      windowBytesMax: 1_000,
    });
    process.queue.onSynced = () => process.replication.onSynced();
    const recover = async (copy: Copy): Promise<void> => {
      if (copy.state !== 'ended' || !copy.isLongest || !this.isRecovering) return;
      const { state } = await copy.open();
      for (const each of state as unknown as string[]) this.recovered.add(each);
      copy.done('user');
    };
    process.replication.holder.use('user', (copy) => void recover(copy));
    this.processes.set(id, process);
    process.replication.start();
  }

  /** Never resolves in a process that has died meanwhile. */
  async #diskTime(process: Process, machine: Machine | undefined): Promise<void> {
    await delay(this.mesh.clock, 1 + this.mesh.random.below(5));
    if (process.isDead) await new Promise(() => {});
    if (machine?.isFull) throw new LatticeError('DISK_FULL', 'The disk is full.');
  }

  #open(process: Process, machine: Machine, copy: StoredCopy): CopyFiles {
    const wait = (): Promise<void> => this.#diskTime(process, machine);
    const log = new (class extends SimLog {
      override async appendRuns(runs: readonly RecordRun[]): Promise<number> {
        await wait();
        return super.appendRuns(runs);
      }
      override async trim(below = 0): Promise<void> {
        copy.disk.firstPosition = Math.max(copy.disk.firstPosition, Math.min(below, copy.disk.records.length - 1));
      }
    })(copy.disk, this.mesh.clock);
    process.logs.push(log);
    const files: CopyFiles = {
      label: { ...copy.label },
      log,
      hasCheckpoint: copy.checkpoint !== undefined,
      async saveLabel() {
        await wait();
        copy.label = { ...files.label };
      },
      async saveCheckpoint(chunks) {
        let text = '';
        for await (const chunk of chunks) text += chunk;
        await wait();
        copy.checkpoint = JSON.parse(text);
      },
      replay: async () => this.#replay(copy) as never,
      delete: async () => {
        await this.#diskTime(process, undefined);
        machine.copies.delete(copy);
      },
    };
    return files;
  }
}
