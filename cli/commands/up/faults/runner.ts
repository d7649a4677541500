import { messageOf } from '../../../../core/base/errors/index.ts';
import { delay, systemClock, waitAtMost } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { PROBE_DEVICE_PREFIX } from '../../../../core/protocol/index.ts';
import type { FaultName, FaultRun } from '../../../../dashboards/console/model/faults.ts';
import { CountingDevices } from '../../../clients/counting-devices.ts';
import { type MeshStatus, meshStatus } from '../../../offline/status/status.ts';
import { type ShowEvent, Timeline } from '../../../views/timeline.ts';
import type { MeshRun } from '../mesh-run.ts';
import { countLost } from './count-lost.ts';
import { type Fault, planFault, refuse } from './faults.ts';
import { clocksOf, figuresOf, shardOwners, statesOf, troublesOf } from './observations.ts';

/** A fault lasts long enough to be seen, and then until the mesh has reacted. */
const FAULT_MS = { min: 10_000, max: 30_000 };
const RECOVERY_TIMEOUT_MS = 90_000;
const POLL_MS = 500;
const READING_INTERVAL_MS = 100;
const EVENTS_MAX = 100;
const STOP_TIMEOUT_MS = 5_000;

/** Runs one fault at a time on the demo's mesh: causes it, watches the parts, ends it, and counts the readings lost. */
export class FaultRunner {
  readonly #mesh: MeshRun;
  readonly #stopping = new AbortController();
  #run: FaultRun = { isRunning: false, events: [] };
  #finished: Promise<unknown> = Promise.resolve();

  constructor(mesh: MeshRun) {
    this.#mesh = mesh;
  }

  /** Starts the named fault, if any, which then ends by itself. Throws DEMO_FAULT_REFUSED. */
  async control(name?: FaultName): Promise<FaultRun> {
    if (name === undefined) return this.#run;
    const before = await this.#look();
    if (this.#run.isRunning) refuse('Another fault is in progress.');
    for (const { id } of [...before.brokersDown, ...before.gatewaysDown]) refuse(`${id} is not responding.`);
    const fault = planFault(name, before, this.#mesh.endpoints());
    this.#run = { fault: name, isRunning: true, events: [] };
    this.#finished = this.#drill(fault, before)
      .catch((error: unknown) => ({ uncounted: messageOf(error) }))
      .then((result) => Object.assign(this.#run, { result, isRunning: false }));
    return this.#run;
  }

  /** Ends a fault early, so that the mesh can flush as it stops. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return waitAtMost(systemClock, STOP_TIMEOUT_MS, this.#finished);
  }

  async #drill(fault: Fault, before: MeshStatus): Promise<FaultRun['result']> {
    const endpoints = this.#mesh.endpoints();
    const timeline = new Timeline((event) => this.#record(event));
    for (const [node, subject, text] of statesOf(before)) timeline.observe(node, text, subject);
    // Only changes from these states are of interest.
    this.#run.events = [];
    const known = new Set([...troublesOf(before)].map(({ code }) => code));
    const troubleOf = (mesh: MeshStatus) => [...troublesOf(mesh)].find(({ code }) => !known.has(code));
    // Probe devices take the path of any reading, but no list, alert or total includes them.
    const devices = new CountingDevices({ endpoints }, `${PROBE_DEVICE_PREFIX}fault`, { firstValue: Date.now() });
    const stopFlow = devices.flow(READING_INTERVAL_MS);
    try {
      await this.#cause(fault, timeline);
      const isHealed = (mesh: MeshStatus): boolean =>
        !troubleOf(mesh) &&
        clocksOf(mesh).length >= clocksOf(before).length &&
        (shardOwners(mesh)?.length ?? 0) >= (shardOwners(before)?.length ?? 0);
      const trouble = troubleOf(await this.#watch(timeline, RECOVERY_TIMEOUT_MS, isHealed));
      if (trouble) return { uncounted: `The mesh has not recovered. ${trouble.reason}` };
    } finally {
      await waitAtMost(systemClock, STOP_TIMEOUT_MS, stopFlow());
      await devices.close();
    }
    if (!outputOf(endpoints.store).isEmbedded) return { uncounted: 'The demo does not query an external database.' };
    return countLost(devices, systemClock, this.#stopping.signal);
  }

  async #cause({ target, cause, acts, hasShown }: Fault, timeline: Timeline): Promise<void> {
    const part = this.#mesh.processOf(target);
    // Lets readings be in flight when the fault begins.
    await delay(systemClock, 3 * READING_INTERVAL_MS);
    timeline.act(acts[0]);
    try {
      if (typeof cause === 'string') part.hold(cause);
      else part.send(cause);
      await this.#watch(timeline, FAULT_MS.min, () => false);
      const mesh = await this.#watch(timeline, FAULT_MS.max - FAULT_MS.min, hasShown);
      for (const [node, subject, text] of figuresOf(mesh)) timeline.observe(node, text, subject);
    } finally {
      if (acts[1]) timeline.act(acts[1]);
      if (typeof cause === 'string') await waitAtMost(systemClock, STOP_TIMEOUT_MS, part.release());
      else part.send({});
    }
  }

  /** Records changes until `isDone` or the timeout, and returns the last status. */
  async #watch(timeline: Timeline, timeoutMs: number, isDone: (mesh: MeshStatus) => boolean): Promise<MeshStatus> {
    const deadlineMs = systemClock.monotonicMs() + timeoutMs;
    for (; ; await delay(systemClock, POLL_MS, this.#stopping.signal)) {
      const mesh = await this.#look();
      for (const [node, subject, text] of statesOf(mesh)) timeline.observe(node, text, subject);
      if (isDone(mesh) || systemClock.monotonicMs() > deadlineMs) return mesh;
    }
  }

  async #look(): Promise<MeshStatus> {
    const mesh = await meshStatus(this.#mesh.endpoints(), systemClock);
    return this.#stopping.signal.aborted ? refuse('The demo is stopping.') : mesh;
  }

  /** Parts that report the same within a second share a line. At the limit, the oldest line is dropped. */
  #record(event: ShowEvent): void {
    const { events } = this.#run;
    const same = events.find(({ text, atMs }) => text === event.text && event.atMs - atMs < 1_000);
    if (same) same.node += `, ${event.node}`;
    else if (events.push(event) > EVENTS_MAX) events.shift();
  }
}
