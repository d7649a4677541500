import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import type { Random } from '../core/base/random/index.ts';
import type { Clock } from '../core/base/time/index.ts';
import type { CallServer } from '../core/device/calls/index.ts';
import {
  type ConnectGate,
  DeviceLink,
  type DeviceLinkEvents,
  type DeviceLinkOptions,
  type DeviceLogin,
  type Link,
  SecretsClient,
  SHADOW_HEARD,
} from '../core/device/link/index.ts';
import type { DeviceTls } from '../core/device/tls/index.ts';
import { isTlsUrl } from '../core/net/index.ts';
import { answerCalls } from './answer-calls.ts';
import type { FleetClocks } from './clock/index.ts';
import { deviceLogin } from './credentials.ts';
import type { FaultNote } from './faults/index.ts';
import { followShadow } from './follow-shadow.ts';
import type { Network } from './network/index.ts';
import type { DevicePlan } from './plan.ts';
import { bootId, ReadingStream } from './reading-stream.ts';
import type { Scenario } from './scenario.ts';
import { SimDevice } from './sim-device.ts';
import { SleepingLink } from './sleeping-link.ts';
import type { FleetStats } from './summary/index.ts';
import { SimUpdates } from './updates/index.ts';

export interface Shared {
  scenario: Scenario;
  devices: number;
  clock: Clock;
  random: Random;
  tls: DeviceTls;
  stats: FleetStats;
  clocks: FleetClocks;
  gate: ConnectGate;
  /** Undefined for the real network. */
  network: Network | undefined;
  mayProduce: () => boolean;
  onProduced: () => void;
  onFault: (device: string, note: FaultNote) => void;
  onProblem: ((device: string, error: LatticeError) => void) | undefined;
  /** Replaces the network in tests. */
  createLink: ((plan: DevicePlan, events: DeviceLinkEvents) => Link) | undefined;
}

export interface ConnectedDevice {
  plan: DevicePlan;
  link: Link;
  device: SimDevice;
  stream: ReadingStream;
  /** Undefined unless the scenario simulates updates. */
  updates: SimUpdates | undefined;
  secrets: SecretsClient | undefined;
}

const READINGS_OF_FLEET_MAX = 200_000;
const READINGS_OF_DEVICE = { min: 100, max: 5_000 } as const;

/** Wires up one device with its connection, shadow, methods and updates. Nothing is sent until it is started. */
export function connectedDevice(plan: DevicePlan, index: number, shared: Shared): ConnectedDevice {
  const { scenario, clock, stats, clocks, onProblem } = shared;
  const random = shared.random.fork(plan.id);
  const boot = bootId(random);
  stats.arrivals?.addDevice(plan.id, boot, plan.firmware?.topics.state);
  const stream = new ReadingStream(plan, boot, (note) => shared.onFault(plan.id, note));
  let calls: CallServer | undefined;
  const events: DeviceLinkEvents = {
    up: () => {
      device.linkUp();
      clocks.linkUp(plan.id);
      shadow?.linkUp();
      updates?.linkUp();
      secrets?.ask();
    },
    down: (error) => {
      device.linkDown();
      updates?.linkDown();
      onProblem?.(plan.id, error);
    },
    refused: (error) => {
      device.linkRefused();
      onProblem?.(plan.id, error);
    },
    heard: (kind, payload) => {
      device.advance();
      if (kind === 'cmd') {
        calls ??= answerCalls(plan, device, link, clock);
        void calls.take(payload);
        return;
      }
      if (kind === '$secrets') secrets?.heard(payload);
      else if (shadow?.heard(kind, payload) !== true) clocks.heard(plan.id, payload);
    },
    heardForeign: (topic, payload) => {
      device.advance();
      plan.firmware?.onMessage?.(topic, payload, device.send);
    },
  };
  const login = deviceLogin(scenario, plan.id, plan.firmware !== undefined);
  const options = linkOptions(plan, index, { ...shared, random: random.fork('link'), login }, events);
  const link: Link =
    shared.createLink?.(plan, events) ??
    (plan.sleeps
      ? new SleepingLink({
          ...options,
          listens: (plan.model && plan.firmware) !== undefined,
          onAsleep: () => device.linkAsleep(),
        })
      : new DeviceLink(options));
  const device: SimDevice = new SimDevice({
    plan,
    boot,
    stream,
    link,
    clock,
    stats,
    stamp: () => clocks.stamp(plan.id),
    queueReadingsMax: queueReadingsMax(scenario, shared.devices),
    windowMax: scenario.windowMax,
    mayProduce: shared.mayProduce,
    onProduced: shared.onProduced,
    onFailure: (error) => onProblem?.(plan.id, error),
  });
  const onFault = (error: LatticeError): void => onProblem?.(plan.id, error);
  const updates =
    scenario.updates &&
    new SimUpdates({
      config: scenario.updates,
      trustedKeys: () => login.releaseKeys,
      clock,
      device: plan.id,
      account: login,
      random: random.fork('updates'),
      acknowledged: () => device.acknowledged,
      isUp: () => link.isUp,
      tls: scenario.brokers.every(isTlsUrl) ? shared.tls : undefined,
      onStarted: () => shadow?.linkUp(),
      onChange: () => shadow?.report(),
      onFault: (error) => onFault(new LatticeError('UPDATE_WAITS', messageOf(error), { cause: error })),
    });
  const model = plan.model && { ...plan.model, meta: options.meta };
  const shadow = scenario.shadows || isManaged(plan) ? followShadow(device, link, onFault, updates, model) : undefined;
  const secrets = plan.model?.hasSecrets
    ? new SecretsClient({
        device: plan.id,
        login,
        link,
        clock,
        onAnswer(all) {
          device.advance();
          return plan.model?.running.applySecrets(all);
        },
        onFault: (error) => onFault(new LatticeError('INTERNAL', messageOf(error), { cause: error })),
      })
    : undefined;
  return { plan, link, device, stream, updates, secrets };
}

/** A model in Lattice's own format has settings and methods, whatever the scenario says, unless it sleeps. */
function isManaged({ model, firmware, sleeps }: DevicePlan): boolean {
  return model !== undefined && firmware === undefined && !sleeps;
}

function linkOptions(
  plan: DevicePlan,
  index: number,
  shared: Shared & { login: DeviceLogin },
  events: DeviceLinkEvents,
): DeviceLinkOptions {
  const { scenario, clock, random, tls, clocks, gate, network } = shared;
  const { site, brokers } = scenario;
  const [shadows, commands] = [scenario.shadows || isManaged(plan), scenario.commands || isManaged(plan)];
  return {
    site,
    brokers,
    tls,
    clock,
    random,
    gate,
    events,
    device: plan.id,
    meta: scenario.updates ? { ...plan.meta, updates: scenario.updates.program } : plan.meta,
    ownBroker: index % brokers.length,
    login: shared.login,
    foreign: plan.firmware?.topics,
    hears: [
      ...clocks.hears(plan.id),
      ...(shadows ? SHADOW_HEARD : []),
      ...(commands ? (['cmd'] as const) : []),
      ...(plan.model?.hasSecrets ? (['$secrets'] as const) : []),
    ],
    openStream: network && ((broker) => network.open(broker)),
  };
}

function queueReadingsMax(scenario: Scenario, devices: number): number {
  const { min, max } = READINGS_OF_DEVICE;
  const share = Math.min(max, Math.max(min, Math.floor(READINGS_OF_FLEET_MAX / devices)));
  // The queue must be larger than the in-flight window, since in-flight readings are never dropped.
  return Math.max(scenario.queueReadingsMax ?? share, scenario.windowMax + 1);
}
