import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { HOUR_MS } from '../../../../core/base/time/units.ts';
import { assertCopiesCurrent } from '../checks.ts';
import type { Action } from './actions.ts';
import { compare } from './compare.ts';
import type { ModelFault } from './fault-kinds.ts';
import type { Node } from './nodes.ts';
import { pick, retry, type Scene, until } from './scene.ts';

/**
 * The time allowed for a reading to reach another node. With `--ack local`, a reading that was acknowledged less than this long before
 * loseNode() began, or later, may be lost with the node's disk.
 */
const UNCOPIED_MS = 5_000;

/**
 * Injects a fault, and resolves with true if the site may then legitimately report missing readings. `act` performs a simulated user
 * action: the given one, or else a random one.
 */
type Inject = (scene: Scene, node: Node, act: (action?: Action) => Promise<void>) => Promise<unknown>;

export const FAULTS: Record<ModelFault, Inject> = {
  /** Kills the node while a user's change is still being applied. */
  async kill(scene, node, act) {
    await act();
    await sleep(scene.random.below(1_500));
    const victims = pick(scene, [[node], [node], scene.nodes.all]);
    scene.trace(`kill ${victims.map(({ name }) => name).join(', ')}`);
    await scene.nodes.stop(victims);
    await Promise.all(victims.map((each) => scene.nodes.start(each)));
  },
  /** Stops the node so that it misses a user's change, provided that the other nodes have the quorum to make a change. */
  async outage(scene, node, act) {
    const signal = pick(scene, ['SIGKILL', 'SIGTERM'] as const);
    scene.trace(`stop ${node.name} with ${signal}`);
    await scene.nodes.stop([node], signal);
    if (scene.nodes.running.length > 1) await act();
    await sleep(scene.random.below(8_000));
    scene.trace(`start ${node.name}`);
    await scene.nodes.start(node);
  },
  async freeze({ random, trace }, node) {
    const seconds = 1 + random.below(8);
    trace(`freeze ${node.name} for ${seconds} s`);
    node.process?.kill('SIGSTOP');
    await sleep(seconds * 1_000);
    node.process?.kill('SIGCONT');
  },
  /** Machines without a real-time clock boot behind after a power cut, and the user makes changes before NTP corrects them. */
  async clock(scene, _node, act) {
    const { nodes, model, devices, trace } = scene;
    trace('restart every node 3 hours behind');
    await devices.paused(model.sensors, () => nodes.stop(nodes.all).then(() => nodes.setClocks(-3 * HOUR_MS)));
    await Promise.all(nodes.all.map((node) => nodes.start(node)));
    await compare(scene);
    for (const action of ['deleteValues', 'deleteReadings', 'rename', undefined] as const)
      await act(action).then(() => compare(scene));
    trace('correct the clocks');
    nodes.setClocks(0);
    for (const point of model.points.values()) point.offsetMs = 0;
  },
  join: (scene) => joinNode(scene),
  async wipe(scene, node) {
    const mayHaveGaps = await loseNode(scene, node, 'SIGKILL');
    await joinNode(scene, '--replace', `${node.name}`);
    return mayHaveGaps;
  },
  async remove(scene, node) {
    const mayHaveGaps = await loseNode(scene, node, 'SIGTERM');
    scene.trace(`node.remove ${node.name}`);
    await retry(scene, () => scene.nodes.command('node', 'remove', `${node.name}`, '--force'), /There is no node/);
    return mayHaveGaps;
  },
  /** Takes a backup, performs a user action, discards every disk, and restores the backup. Everything after the backup is lost. */
  async restore(scene, _node, act) {
    const { nodes, model, devices, trace } = scene;
    const file = join(nodes.folder, 'site.backup');
    trace('back up');
    const saved = await devices.paused(model.sensors, async () => {
      await retry(scene, () => nodes.command('backup', file, '--force'));
      return structuredClone(model);
    });
    await act();
    trace('lose every disk, and restore the backup');
    await devices.paused(model.sensors, async () => {
      await nodes.stop(nodes.all.splice(0));
      Object.assign(model, saved);
    });
    // If the automation was added after the backup, the restore leaves its plug alone and asks the user to turn it off. Act as that user.
    if (model.automation === undefined) devices.plugState = 'OFF';
    const node = nodes.add();
    await nodes.command('restore', file);
    await nodes.start(node, '--ack', scene.ack);
  },
};

async function joinNode(scene: Scene, ...flags: string[]): Promise<void> {
  scene.trace(['join a node', ...flags].join(' '));
  const token = await retry(scene, () => scene.nodes.command('token', 'create'));
  await scene.nodes.start(scene.nodes.add(), '--join', `${token}`, ...flags);
}

/**
 * Stops a node and discards its disk. Resolves with whether the site is then allowed to report possibly lost readings. It is not if
 * readings were acknowledged only after replication and at least two nodes remain.
 */
async function loseNode(scene: Scene, node: Node, signal: NodeJS.Signals): Promise<boolean> {
  const { nodes, model, ack } = scene;
  const sinceMs = Date.now();
  await (ack === 'replicated' ? until(scene, () => assertCopiesCurrent(nodes, sinceMs)) : compare(scene));
  scene.trace(`stop ${node.name} with ${signal}, and lose its disk`);
  await nodes.stop([node], signal);
  nodes.all.splice(nodes.all.indexOf(node), 1);
  // Lets the node's last acknowledgements arrive.
  await sleep(500);
  for (const point of ack === 'local' ? model.points.values() : [])
    if (point.port === node.port && Number(point.acknowledgedMs) > sinceMs - UNCOPIED_MS) point.isDurable = false;
  return ack === 'local' || nodes.all.length < 2;
}
