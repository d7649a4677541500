import { messageOf } from '../../../../core/base/errors/index.ts';
import { type Random, seededRandom } from '../../../../core/base/random/index.ts';
import { freePorts } from '../../up/free-ports.ts';
import { interruption, timestamped } from '../drill.ts';
import type { ThrowawayOptions } from '../throwaway-mesh.ts';
import { ACTIONS, type Action, addDevice, SENSORS } from './actions.ts';
import { compare, compareLogins, compareStatus } from './compare.ts';
import { Devices } from './devices.ts';
import { MODEL_FAULTS, type ModelFault } from './fault-kinds.ts';
import { FAULTS } from './faults.ts';
import type { Model } from './model.ts';
import { Nodes } from './nodes.ts';
import { pick, type Scene } from './scene.ts';

const PUBLISH_INTERVAL_MS = 400;
const ACTIONS_PER_FAULT = 3;

export interface ModelOptions {
  faults: number;
  nodes?: number;
  /** How long to keep injecting faults, in ms. If set, the count in `faults` is ignored. */
  duration?: number;
  only?: ModelFault[];
  etcd?: string;
  zookeeper?: string;
}

export interface ModelResult {
  readings: number;
  trace: string[];
  /** The first difference between the site and the model, or the step that could not be completed. */
  failure: string | undefined;
}

/**
 * Runs random user actions and faults, chosen by `seed`, against a throwaway site, and compares the site with a model of its expected
 * state. Resolves with undefined if a signal interrupts the run.
 */
export async function runModel(
  seed: string,
  options: ModelOptions & ThrowawayOptions,
): Promise<ModelResult | undefined> {
  const interrupted = interruption();
  const nodes = new Nodes({ ...options, portBase: options.portBase ?? (await freePorts()) });
  const model: Model = { sensors: [], users: [], revoked: [], points: new Map(), alerts: new Map() };
  const [devices, print] = [new Devices(model, nodes), timestamped(options.onEvent)];
  const trace: string[] = [];
  let names = 0;
  const scene: Scene = {
    model,
    nodes,
    devices,
    ack: options.ack ?? 'local',
    random: seededRandom(seed),
    newName: (prefix) => `${prefix}-${++names}`,
    trace(text) {
      trace.push(text);
      print(`#${devices.count}`.padEnd(7) + text);
    },
  };
  const timer = setInterval(() => devices.tick(), PUBLISH_INTERVAL_MS);
  const result = Promise.race([play(scene, options), nodes.crash.promise])
    .then(() => undefined, messageOf)
    .then((failure) => ({ readings: devices.count, trace, failure }));
  return Promise.race([result, interrupted]).finally(() => {
    clearInterval(timer);
    return nodes.destroy();
  });
}

async function play(scene: Scene, options: ModelOptions): Promise<void> {
  const { nodes: size = 3, faults, duration, only = MODEL_FAULTS } = options;
  const { nodes, model, random } = scene;
  const [actions, kinds] = [shuffled(['add', ...Object.keys(ACTIONS)] as Action[], random), shuffled(only, random)];
  const act = (action = actions.next().value): Promise<void> => ACTIONS[action](scene, pick(scene, model.sensors));
  const inject = async (kind: ModelFault): Promise<void> => {
    await compareStatus(scene, (await FAULTS[kind](scene, pick(scene, nodes.all), act)) === true);
    await compare(scene);
    await compareLogins(scene);
  };
  const endMs = performance.now() + (duration ?? 0);

  scene.trace(`start a node in ${nodes.folder}`);
  const engine = (['etcd', 'zookeeper'] as const).flatMap((name) =>
    options[name] ? [`--${name}`, options[name]] : [],
  );
  await nodes.start(nodes.add(), '--ack', scene.ack, ...engine);
  model.plug = await addDevice(scene, 'plug', 'tasmota');
  while (model.sensors.length < SENSORS.min) await act('add');
  await compare(scene);
  for (const sensor of model.sensors) await ACTIONS.calibrate(scene, sensor);
  for (const action of ['setAlert', 'setAutomation', 'rename'] as const) await act(action);
  await compare(scene);
  while (nodes.all.length < size) await inject('join');

  for (let done = 0; duration === undefined ? done < faults : performance.now() < endMs; done++) {
    for (let step = 0; step < ACTIONS_PER_FAULT; step++) await act().then(() => compare(scene));
    await compareLogins(scene);
    const kind = kinds.next().value;
    // Replace a lost node only half of the time, so that some faults hit a site with fewer nodes.
    if (kind !== 'join' && nodes.all.length < size && random.below(2) === 0) await inject('join');
    if (!['join', 'wipe', 'remove'].includes(kind)) await inject(kind);
    else if (size === 1) await inject('kill');
    else if (nodes.all.length === 1) await inject('join');
    else await inject(kind === 'join' && nodes.all.length === size ? 'wipe' : kind);
  }
}

/** Yields every item once in random order, again and again, so that a short run covers many kinds. */
function* shuffled<T>(items: readonly T[], random: Random): Generator<T, never> {
  for (;;) for (const left = [...items]; left.length > 0;) yield* left.splice(random.below(left.length), 1);
}
