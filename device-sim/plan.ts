import { LatticeError } from '../core/base/errors/index.ts';
import type { Random } from '../core/base/random/index.ts';
import { printWarning } from '../core/inputs/data-files/index.ts';
import type { DeviceMeta, Values } from '../core/protocol/index.ts';
import { VERSION } from '../core/version.ts';
import { Agenda } from './agenda.ts';
import type { ClockFault } from './clock/index.ts';
import type { Episode } from './episodes.ts';
import type { FaultPlan } from './faults/index.ts';
import { DIALECTS, type Firmware, withRelay } from './firmware/index.ts';
import {
  type CsvReplayFleet,
  deviceIds,
  type FleetShape,
  type ModelFleet,
  type MoteReplayFleet,
  metricsOf,
  type SimulatedFleet,
} from './fleet-shape.ts';
import { buildGenerator, type Generator } from './generators/generator.ts';
import { type HourAt, timeOfDay } from './generators/time-of-day.ts';
import { prefixOf } from './model/file.ts';
import type { ModelDevice, ModelHost } from './model/index.ts';
import { type Recording, readRecording, replayTimes, replayValues } from './replay/csv.ts';
import { labelledEpisodes, loadMotes, MOTE_INTERVAL_MS, type MoteRecording, replay } from './replay/motes.ts';
import type { Scenario } from './scenario.ts';

export interface DevicePlan {
  id: string;
  /** Connection time, in ms after the fleet's start. */
  startMs: number;
  /** Time of the first reading, in ms after the fleet's start. */
  firstDueMs: number;
  intervalMs: number;
  /** For irregular intervals: the time of each reading (indexed from 0), in ms after the first. */
  dueMs?: ((reading: number) => number) | undefined;
  /** Payloads are padded to a size in this range. */
  payloadBytes?: { min: number; max: number; random: Random } | undefined;
  qos: 0 | 1;
  /** Connects for each reading. */
  sleeps?: boolean;
  /** Undefined for Lattice's own format. */
  firmware?: Firmware | undefined;
  /** For a device that has timers or takes commands. */
  agenda?: Agenda;
  model?: ModelDevice;
  meta: DeviceMeta;
  clockFault?: ClockFault | undefined;
  faults?: FaultPlan | undefined;
  /** The labelled events of a replayed recording. Stateful. */
  events?: Iterator<Episode, undefined> | undefined;
  /** Produces the device's values. Stateful, so valid for one run only. `isExtra` marks a reading outside the schedule. */
  generator: (elapsedMs: number, isExtra?: boolean) => Values | Promise<Values>;
}

const RAMP_UP_MS_PER_DEVICE = 5;
const RAMP_UP_MS_MAX = 20_000;

export interface PlanOptions extends Omit<ModelHost, 'hourAt'> {
  /** Chooses this process's devices by their index. Default: all. */
  isOwn?: (index: number) => boolean;
  onWarning?: ((warning: string) => void) | undefined;
}

/** Expands a scenario into device plans, deterministically for a given random stream. It starts the models' devices. */
export async function planDevices(scenario: Scenario, random: Random, options: PlanOptions): Promise<DevicePlan[]> {
  const { startWallMs, isOwn = () => true, onWarning = printWarning } = options;
  const host = { ...options, hourAt: timeOfDay(scenario, startWallMs) };
  const total = scenario.fleets.reduce((sum, fleet) => sum + deviceIds(fleet).length, 0);
  const rampStepMs = (scenario.rampUpMs ?? Math.min(total * RAMP_UP_MS_PER_DEVICE, RAMP_UP_MS_MAX)) / total;
  const motes = scenario.fleets.some(({ kind }) => kind === 'mote-replay') ? await loadMotes() : [];
  const plans: DevicePlan[] = [];
  let planned = 0;
  for (const fleet of scenario.fleets) {
    const { prefix, seedPrefix = prefix }: FleetShape = fleet;
    const fleetRandom = random.fork(seedPrefix);
    const plan =
      fleet.kind === 'model'
        ? await modelPlanner(fleet, host, (index) => isOwn(planned + index))
        : inDialect(fleet, await plannerOf(host.hourAt, fleet, fleetRandom, motes, onWarning));
    for (const [index, id] of deviceIds(fleet).entries()) {
      const startMs = planned * rampStepMs;
      if (!isOwn(planned++)) continue;
      const device = fleetRandom.fork(seedPrefix + id.slice(prefix.length));
      plans.push({
        id,
        startMs,
        ...commonOf(fleet, fleetRandom, device),
        ...(await plan({ id, index, startMs, device })),
      });
    }
  }
  return plans;
}

interface Place {
  id: string;
  index: number;
  startMs: number;
  device: Random;
}

type Own = Omit<DevicePlan, 'id' | 'startMs' | 'qos' | 'sleeps' | 'faults' | 'payloadBytes'>;
type BuiltIn = Omit<Own, 'generator'> & { generator: Generator };

async function plannerOf(
  hourAt: HourAt,
  fleet: Exclude<FleetShape, ModelFleet>,
  random: Random,
  motes: MoteRecording[],
  onWarning: (warning: string) => void,
): Promise<(place: Place) => BuiltIn> {
  switch (fleet.kind) {
    case 'simulated':
      return (place) => simulatedDevice(hourAt, fleet, random, place);
    case 'mote-replay':
      return (place) => moteDevice(fleet, motes[place.index] as MoteRecording, place);
    case 'csv-replay': {
      const recording = await readRecording(fleet, onWarning);
      return (place) => csvDevice(fleet, recording, place);
    }
  }
}

function inDialect(fleet: FleetShape, planner: (place: Place) => BuiltIn): (place: Place) => Own {
  const dialect = DIALECTS[fleet.dialect];
  if (dialect === undefined) return planner;
  const isPlug = metricsOf(fleet)?.includes('power') === true;
  return (place) => {
    const [plan, agenda] = [planner(place), new Agenda()];
    return { ...plan, agenda, ...withRelay(dialect, { id: place.id, isPlug, generator: plan.generator }, agenda) };
  };
}

/** Throws SCENARIO_INVALID, or what loading the module throws. */
async function modelPlanner(
  fleet: ModelFleet,
  host: ModelHost,
  isOwn: (index: number) => boolean,
): Promise<(place: Place) => Promise<Own>> {
  const { declaredBy, loadDefinition, modelOf, startModel } = await import('./model/index.ts');
  const { file } = fleet;
  const definition = await loadDefinition(file);
  for (const fault of fleet.faults) {
    if (!('metric' in fault)) continue;
    const invalid = (why: string) =>
      new LatticeError('SCENARIO_INVALID', `A ${fault.kind} fault names ${fault.metric}, which ${why}.`);
    if (!Object.hasOwn(definition.metrics, fault.metric)) throw invalid(`${file} does not have`);
    const kind = definition.metrics[fault.metric]?.kind;
    if (fault.kind !== 'stuck' && (kind === 'state' || kind === 'text')) throw invalid(`is a ${kind}, not a number`);
  }
  const settings = { ...fleet.settings, ...(fleet.intervalMs && { intervalMs: fleet.intervalMs }) };
  const shared = modelOf(definition, { file, settings, dialect: DIALECTS[fleet.dialect] });
  const { intervalMs } = shared.defaults;
  const meta = {
    manufacturer: 'lattice-sim',
    model: definition.model ?? prefixOf(file),
    software: VERSION,
    ...(await declaredBy(fleet)),
  };
  const asking = definition.secrets
    ? deviceIds(fleet).map((id, index) => (isOwn(index) ? host.secretsOf?.(id) : undefined))
    : [];
  const secrets = await Promise.all(asking);
  return async ({ id, index, startMs, device }) => {
    const model = await startModel(shared, id, device.fork('model'), host, secrets[index]);
    return {
      // The device also reports when it starts.
      firstDueMs: startMs + (fleet.phaseJitter ? 1 - device.fork('phase').next() : 1) * intervalMs,
      intervalMs,
      clockFault: fleet.clock,
      meta: { name: id, ...meta, source: 'simulated', ...model.running.description },
      model,
      agenda: model.agenda,
      firmware: model.firmware,
      generator: model.read,
    };
  };
}

function commonOf(
  fleet: FleetShape,
  fleetRandom: Random,
  device: Random,
): Pick<DevicePlan, 'qos' | 'sleeps' | 'faults' | 'payloadBytes'> {
  const { qos, qos0Share, sleeps, faults, payloadBytes } = fleet;
  return {
    qos: qos0Share > 0 && device.fork('qos').next() < qos0Share ? 0 : qos,
    sleeps,
    faults: faults.length === 0 ? undefined : { list: faults, random: device, fleetRandom },
    payloadBytes: payloadBytes && { ...payloadBytes, random: device.fork('payload') },
  };
}

function simulatedDevice(
  hourAt: HourAt,
  fleet: SimulatedFleet,
  random: Random,
  { id, index, startMs, device }: Place,
): BuiltIn {
  const roomNumber = Math.floor(index / fleet.devicesPerRoom) + 1;
  const phaseMs = fleet.phaseJitter ? device.fork('phase').next() * fleet.intervalMs : 0;
  return {
    firstDueMs: startMs + phaseMs,
    intervalMs: fleet.intervalMs,
    clockFault: fleet.clock,
    meta: {
      name: id,
      manufacturer: 'lattice-sim',
      model: 'simulated climate sensor',
      software: VERSION,
      source: 'simulated',
      area: `${fleet.prefix} room ${roomNumber}`,
    },
    generator: buildGenerator({
      metrics: fleet.metrics,
      intervalMs: fleet.intervalMs,
      hourAt,
      device,
      room: random.fork(`room/${roomNumber}`),
    }),
  };
}

function moteDevice(fleet: MoteReplayFleet, recording: MoteRecording, { startMs, device }: Place): BuiltIn {
  const intervalMs = MOTE_INTERVAL_MS / fleet.speed;
  // A random phase, since the real motes were not synchronized.
  const firstDueMs = startMs + device.next() * intervalMs;
  return {
    firstDueMs,
    intervalMs,
    meta: {
      name: `Mote ${recording.mote}`,
      manufacturer: 'lattice-sim',
      model: 'TelosB mote, recorded 2010',
      software: VERSION,
      source: 'replay',
      area: recording.isIndoor ? 'indoors' : 'outdoors',
    },
    events: labelledEpisodes(recording, { firstDueMs, intervalMs }),
    generator: replay(recording, fleet.withLabel),
  };
}

function csvDevice(fleet: CsvReplayFleet, recording: Recording, { id, index, startMs }: Place): BuiltIn {
  const firstRow = Math.floor((index * recording.rows) / fleet.count);
  const { intervalMs, speed } = fleet;
  return {
    firstDueMs: startMs,
    intervalMs: intervalMs / speed,
    dueMs: replayTimes(recording, { intervalMs, speed, firstRow }),
    meta: {
      name: id,
      manufacturer: 'lattice-sim',
      model: 'replay of a CSV file',
      metrics: recording.declared,
      software: VERSION,
      source: 'replay',
    },
    generator: replayValues(recording, firstRow),
  };
}
