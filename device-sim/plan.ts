import { printWarning } from '../core/data-files/index.ts';
import type { DeviceMeta } from '../core/protocol/index.ts';
import type { Random } from '../core/random/index.ts';
import { VERSION } from '../core/version.ts';
import type { ClockFault } from './clock/index.ts';
import { DIALECTS, type Dialect } from './dialects.ts';
import type { Episode } from './episodes.ts';
import type { FaultPlan } from './faults/index.ts';
import {
  type CsvReplayFleet,
  deviceIds,
  type FleetShape,
  type MoteReplayFleet,
  type SimulatedFleet,
} from './fleet-shape.ts';
import { buildGenerator, type Generator } from './generators/generator.ts';
import { type HourAt, timeOfDay } from './generators/time-of-day.ts';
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
  dialect?: Dialect | undefined;
  meta: DeviceMeta;
  clockFault?: ClockFault | undefined;
  faults?: FaultPlan | undefined;
  /** The labelled events of a replayed recording. Stateful. */
  events?: Iterator<Episode, undefined> | undefined;
  /** Produces the device's values. Stateful, so valid for one run only. */
  generator: Generator;
}

const RAMP_UP_MS_PER_DEVICE = 5;
const RAMP_UP_MS_MAX = 20_000;

/** Expands a scenario into device plans, deterministically for a given random stream. */
export async function planDevices(
  scenario: Scenario,
  random: Random,
  startWallMs: number,
  onWarning = printWarning,
): Promise<DevicePlan[]> {
  const hourAt = timeOfDay(scenario, startWallMs);
  const total = scenario.fleets.reduce((sum, fleet) => sum + deviceIds(fleet).length, 0);
  const rampStepMs = (scenario.rampUpMs ?? Math.min(total * RAMP_UP_MS_PER_DEVICE, RAMP_UP_MS_MAX)) / total;
  const motes = scenario.fleets.some(({ kind }) => kind === 'mote-replay') ? await loadMotes() : [];
  const plans: DevicePlan[] = [];
  for (const fleet of scenario.fleets) {
    const fleetRandom = random.fork(fleet.prefix);
    const plan = await plannerOf(hourAt, fleet, fleetRandom, motes, onWarning);
    deviceIds(fleet).forEach((id, index) => {
      const device = fleetRandom.fork(id);
      const startMs = plans.length * rampStepMs;
      plans.push({ id, startMs, ...commonOf(fleet, fleetRandom, device), ...plan({ id, index, startMs, device }) });
    });
  }
  return plans;
}

interface Place {
  id: string;
  index: number;
  startMs: number;
  device: Random;
}

type Common = 'id' | 'startMs' | 'qos' | 'sleeps' | 'faults' | 'payloadBytes';
type Planner = (place: Place) => Omit<DevicePlan, Common>;

async function plannerOf(
  hourAt: HourAt,
  fleet: FleetShape,
  random: Random,
  motes: MoteRecording[],
  onWarning: (warning: string) => void,
): Promise<Planner> {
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

function commonOf(
  fleet: FleetShape,
  fleetRandom: Random,
  device: Random,
): Pick<DevicePlan, 'dialect' | 'qos' | 'sleeps' | 'faults' | 'payloadBytes'> {
  const { qos, qos0Share, sleeps, faults, payloadBytes } = fleet;
  return {
    dialect: DIALECTS[fleet.dialect],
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
): Omit<DevicePlan, Common> {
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

function moteDevice(
  fleet: MoteReplayFleet,
  recording: MoteRecording,
  { startMs, device }: Place,
): Omit<DevicePlan, Common> {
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

function csvDevice(
  fleet: CsvReplayFleet,
  recording: Recording,
  { id, index, startMs }: Place,
): Omit<DevicePlan, Common> {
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
