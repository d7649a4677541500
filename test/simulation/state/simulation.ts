import { type Random, seededRandom } from '../../../core/base/random/index.ts';
import type { Entry, Place, VersionVector } from '../../../gateway/cluster/crdt/core/index.ts';
import { bytesOf } from '../../gateway/cluster/crdt/replicas.ts';
import type { RunOptions, RunResult } from '../run.ts';
import { violationOf } from '../run.ts';
import { Violation } from '../violation.ts';
import { faultSchedule, scheduleFaults } from '../world/faults/index.ts';
import { type ProcessId, World } from '../world/index.ts';
import { nameOf, StateMember, type Stored, type Wire } from './member.ts';
import { Specification } from './specification.ts';

/*
 * Simulates shared-state replicas at one or two sites under seeded network, disk, clock and process faults, while values are
 * written and removed. Every check verifies that each value follows from the known writes, and that no write is known without its
 * causal predecessors. After recovery, all replicas must be byte-identical and free of tombstones.
 */

const FAULTS_END_MS = 9_000;
const CONVERGED_BY_MS = 60_000;
const WRITE_EVERY_MS = 120;
const LOOK_EVERY_MS = 400;
const PEERS_EVERY_MS = 300;
const PLACES = ['=a', '=b', '=c', '~a', '+a', '+b', '#a', '%a'];
const KEYS = ['one', 'two'];

export interface StateRunOptions extends RunOptions {
  /** A planted bug: replicas send writes that are not yet durable. */
  isHasty?: boolean;
}

export function simulateState(options: StateRunOptions): RunResult {
  const { seed, profile, faults: given, onLine, isHasty = false } = options;
  const random = seededRandom(`state/${profile}/${seed}`);
  const world = new World<Wire, Stored>({
    seed: `state/${profile}/${seed}/world`,
    ...(onLine === undefined ? {} : { onLine }),
    describe: ({ as, bytes }) => `as ${as}, ${bytes.length} bytes of type ${bytes[1]}`,
  });
  const mesh = new SimulatedMesh(world, random, isHasty);
  const members = world.processes.map(({ id }) => id);
  const faults =
    given ??
    faultSchedule(random.fork('faults'), { profile, members, others: [], endMs: FAULTS_END_MS }).filter(
      ({ kind }) => kind !== 'corruption',
    );
  const violation = violationOf(world, () => {
    scheduleFaults(world, faults);
    mesh.run();
  });
  return {
    violation,
    faults,
    hash: world.trace.hash,
    events: world.events,
    virtualMs: world.nowMs,
    counts: {
      writes: mesh.writes,
      looks: mesh.looks,
      joined: mesh.joined,
      repairs: mesh.repairs,
      renamed: mesh.renamed,
    },
  };
}

class SimulatedMesh {
  writes = 0;
  looks = 0;
  joined = 0;
  repairs = 0;
  renamed = 0;
  readonly #world: World<Wire, Stored>;
  readonly #random: Random;
  readonly #members = new Map<ProcessId, StateMember>();
  readonly #specification = new Specification();
  readonly #sites: readonly string[];
  /** Processes that lost their disk. They are not members until they return with a new one. */
  readonly #without = new Set<ProcessId>();
  readonly #freshDisk = new Set<ProcessId>();
  /** Processes restored from a backup that have not yet caught up with the others' pruned tombstones. */
  readonly #oldDisk = new Set<ProcessId>();
  /** Processes that were ever restored from a backup. */
  readonly #restored = new Set<ProcessId>();
  #isQuiet = false;

  constructor(world: World<Wire, Stored>, random: Random, isHasty: boolean) {
    this.#world = world;
    this.#random = random.fork('workload');
    this.#sites = random.next() < 0.3 ? ['north', 'south'] : ['north'];
    const count = this.#sites.length + 1 + random.below(3);
    for (let nth = 0; nth < count; nth++) {
      world.add((machine, disk) => {
        // Treat a restored process as behind again at each boot, since its previous boot may not have persisted what it caught up
        // on.
        if (this.#restored.has(machine.id)) this.#oldDisk.add(machine.id);
        const member = new StateMember(machine, disk, {
          site: (process) => this.#siteOf(process),
          connectionOf: (process) => (this.#world.process(process).isUp ? this.#members.get(process) : undefined),
          speaker: (site) => this.#speaker(site),
          onWrite: (process, place, entry, knew) => this.#onWrite(process, place, entry, knew),
          takesNewDisk: (process) => this.#freshDisk.has(process),
          isForgetful: (process) => this.#isForgetful(process),
          onRenamed: (process, from) => {
            if (!this.#restored.has(process)) throw new Violation(`${from} has forgotten what it wrote`);
            this.renamed++;
          },
          isHasty,
          onNamed: (process) => this.#freshDisk.delete(process),
        });
        this.#members.set(machine.id, member);
        return member;
      });
    }
    const id = 1 + random.below(count);
    const atMs = 1_000 + random.below(4_000);
    const forMs = 500 + random.below(3_000);
    const trouble = random.next();
    if (trouble < 0.3) this.#replaceLater(id, atMs, forMs);
    else if (trouble < 0.5) this.#putBackLater(id, atMs, forMs);
  }

  run(): void {
    this.#every(PEERS_EVERY_MS, () => this.#tellPeers());
    this.#every(WRITE_EVERY_MS, () => this.#write());
    this.#every(LOOK_EVERY_MS, () => this.#look());
    this.#world.runUntil(FAULTS_END_MS);
    this.#isQuiet = true;
    for (const { id, clock } of this.#world.processes)
      clock.stepWall(this.#trueWallMs() - clock.wallMs(this.#world.nowMs) + id);
    const isDone = this.#world.runUntil(CONVERGED_BY_MS, () => this.#world.events % 64 === 0 && this.#isConverged());
    if (!isDone && !this.#isConverged()) throw new Violation(`after ${CONVERGED_BY_MS} ms ${this.#differences()}`);
    this.#look();
    for (const { state } of this.#up()) this.#specification.checkSize(state);
    for (const { node } of this.#up()) {
      this.joined += node.counters.joined;
      this.repairs += node.counters.repairs;
    }
  }

  #trueWallMs(): number {
    return 1_735_689_600_000 + this.#world.nowMs;
  }

  #every(meanMs: number, act: () => void): void {
    this.#world.after(meanMs * (0.5 + this.#random.next()), () => {
      act();
      this.#every(meanMs, act);
    });
  }

  #siteOf(process: ProcessId): string {
    return this.#sites[process % this.#sites.length] as string;
  }

  #isMember(process: ProcessId): boolean {
    return !this.#without.has(process);
  }

  #speaker(site: string): ProcessId | undefined {
    return this.#world.processes.find(({ id, isUp }) => isUp && this.#isMember(id) && this.#siteOf(id) === site)?.id;
  }

  #tellPeers(): void {
    for (const { id, isUp, isPaused } of this.#world.processes) {
      const member = this.#members.get(id);
      if (!isUp || isPaused || member === undefined || !this.#isMember(id)) continue;
      const site = this.#siteOf(id);
      const others = this.#world.processes.filter(
        (other) => other.id !== id && this.#siteOf(other.id) === site && this.#isMember(other.id),
      );
      const abroad = this.#sites.filter((other) => other !== site).map((other) => `site/${other}`);
      const peers = others.filter((other) => other.isUp).map((other) => nameOf(other.id));
      if (this.#speaker(site) === id) peers.push(...abroad);
      member.do({ type: 'peers', peers, required: [...others.map((other) => nameOf(other.id)), ...abroad] });
    }
  }

  #write(): void {
    if (this.#isQuiet) return;
    const process = this.#world.processes[this.#random.below(this.#world.processes.length)];
    const key = KEYS[this.#random.below(KEYS.length)] as string;
    const leaf = PLACES[this.#random.below(PLACES.length)] as string;
    const isRemoval = this.#random.next() < 0.35;
    const member = process && this.#members.get(process.id);
    if (member === undefined || process?.isUp !== true || process.isPaused || !this.#isMember(process.id)) return;
    member.write({ collection: 'things', key, leaf }, isRemoval ? undefined : ++this.writes);
  }

  #onWrite(process: ProcessId, place: Place, entry: Entry, knew: VersionVector): void {
    const others = [...this.#members].filter(([id]) => id !== process).map(([, { state }]) => state);
    this.#specification.note(place, entry, knew, others);
  }

  #up(): StateMember[] {
    return this.#world.processes
      .filter(({ id, isUp }) => isUp && this.#isMember(id))
      .map(({ id }) => this.#members.get(id) as StateMember);
  }

  #look(): void {
    for (const { id, isUp } of this.#world.processes) {
      const member = this.#members.get(id);
      if (!isUp || member === undefined || !member.node.isWhole || !this.#isMember(id)) continue;
      this.#specification.check(nameOf(id), member.state);
      this.#world.trace.mark(member.state.sizes.entries, id);
    }
    const whole = this.#up().filter(({ node }) => node.isWhole);
    this.#specification.compare(whole.map(({ state }) => state));
    this.looks++;
  }

  /** Whether all replicas are byte-identical, durable and free of tombstones. */
  #isConverged(): boolean {
    const up = this.#up();
    if (
      up.length < this.#world.processes.length ||
      up.some(({ state, node }) => state.sizes.removals > 0 || !node.isWhole)
    )
      return false;
    const [first, ...rest] = up.map(({ state }) => bytesOf(state));
    return rest.every((bytes) => bytes.equals(first as Buffer));
  }

  #differences(): string {
    return this.#world.processes
      .map(({ id, isUp }) => {
        const member = this.#members.get(id);
        if (!isUp || member === undefined) return `${nameOf(id)} is down`;
        const { removals, entries } = member.state.sizes;
        const vector = [...member.state.vector()].map(([replica, counter]) => `${replica}=${counter}`).sort();
        return `${nameOf(id)} has ${entries} entries, ${removals} removals, ${vector.join(' ')}; waits for ${member.node.stability.missing()}`;
      })
      .join('\n  ');
  }

  /** Takes an image of a gateway's disk and restores it later, so that the gateway forgets writes that it has replicated. */
  #putBackLater(id: ProcessId, atMs: number, afterMs: number): void {
    const process = this.#world.process(id);
    this.#world.after(atMs, () => {
      const image = process.disk.contents;
      this.#world.after(afterMs, () => {
        process.crash('powerCut');
        process.disk.restore(image);
        this.#oldDisk.add(id);
        this.#restored.add(id);
        process.start();
      });
    });
  }

  /**
   * Whether a restored process still lacks some of its own writes, or tombstones that others have pruned. A write made now would
   * be compared with tombstones that no longer exist.
   */
  #isForgetful(process: ProcessId): boolean {
    if (!this.#oldDisk.has(process)) return false;
    const { node, state } = this.#members.get(process) as StateMember;
    const others = [...this.#members.values()].filter((other) => other.state !== state);
    const known = state.counterOf(state.replica);
    // Compare with every replica, since the gateway that represents another site may know less than its peers.
    const hasRemembered = others.every(
      (other) => other.state.canSyncByDelta(state.vector()) && other.state.counterOf(state.replica) <= known,
    );
    if (!node.hasHeardAll || !hasRemembered) return true;
    this.#oldDisk.delete(process);
    return false;
  }

  /** Removes a gateway, and later replaces it with one that has an empty disk. */
  #replaceLater(id: ProcessId, atMs: number, forMs: number): void {
    this.#world.after(atMs, () => {
      this.#without.add(id);
      this.#freshDisk.add(id);
      this.#world.process(id).crash('powerCut');
      this.#world.after(forMs, () => {
        this.#without.delete(id);
        this.#world.process(id).start();
      });
    });
  }
}
