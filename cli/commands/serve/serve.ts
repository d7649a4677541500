import { existsSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { diskFailureOf } from '../../../core/base/files/index.ts';
import { systemClock as clock, delay, MINUTE_MS, repeat } from '../../../core/base/time/index.ts';
import { runningTrial } from '../../../core/site/trial/index.ts';
import { type Audited, startNodeApi } from '../../../server/api.ts';
import { nodeFile } from '../../../server/folder.ts';
import { growHeapWhenBusy } from '../../../server/heap-growth.ts';
import { createNodeLog } from '../../../server/log.ts';
import { LOG_LEVEL } from '../../../server/plan.ts';
import { type NodeChoice, prepareNode } from '../../../server/prepare.ts';
import { nodeName } from '../../../server/roster.ts';
import { SiteNode } from '../../../server/site-node.ts';
import { confineTrial } from '../../../server/trial.ts';
import { hasSecrets } from '../../../server/unfinished-join.ts';
import { startWatchdog, type Watchdog } from '../../../server/watchdog.ts';
import { inDataFolder, waitForShutdown } from '../../offline/data-folder/lifecycle.ts';
import { banner } from '../../views/banner.ts';
import { ConsoleNodes } from './console-nodes.ts';
import { ConsoleRestore } from './console-restore.ts';

interface ServeOptions extends NodeChoice {
  data: string;
  json: boolean;
  removeDemo?: boolean;
  apply?: string | undefined;
  replace?: string | undefined;
  encryptionKeyFile?: string | undefined;
}

const JOIN_WAIT_MS = 30_000;
const JOIN_POLL_MS = 500;
const STOP_TIMEOUT_MS = 20_000;

const tell = (text: string): void => void io().stderr.write(`${text}\n`);

export async function serve(options: ServeOptions): Promise<number> {
  if (options.replace !== undefined && options.join === undefined)
    throw new LatticeError('USAGE', '--replace needs --join.');
  const dataDir = resolve(options.data);
  const existed = existsSync(dataDir);
  // Output that is redirected to a full disk must not stop the node.
  io().stdout.on('error', (error) => codeOf(error) === 'DISK_FULL' || process.exit());
  io().stderr.on('error', () => {});
  const watchdog = startWatchdog(tell);
  const restorer = new ConsoleRestore(dataDir);
  let shutdown: Promise<void> | undefined;
  const runs = { watchdog, restorer, awaitShutdown: () => (shutdown ??= waitForShutdown()) };
  try {
    await confineTrial(dataDir);
    const fault = existsSync(nodeFile(dataDir, 'node.json')) ? await diskFailureOf(dataDir) : undefined;
    if (fault !== undefined) {
      const { awaitDisk } = await import('../../../server/disk-wait.ts');
      if (!(await awaitDisk({ ...options, dataDir, fault, tell, shutdown: waitForShutdown() }))) return EXIT.ok;
    }
    while (await inDataFolder(dataDir, () => runNode(dataDir, options, runs), options.encryptionKeyFile))
      tell(restorer.state.problem ?? 'Restored a backup from the console. Starting its site …');
    return EXIT.ok;
  } catch (error) {
    // Removes the folder that this run created; rmdir succeeds only if it is empty.
    if (!existed) await rmdir(dataDir).catch(() => {});
    throw error;
  } finally {
    restorer.stop();
    watchdog.stop();
  }
}

/** Resolves with whether to run again, after a restore. */
async function runNode(
  dataDir: string,
  options: ServeOptions,
  {
    watchdog,
    restorer,
    awaitShutdown,
  }: { watchdog: Watchdog; restorer: ConsoleRestore; awaitShutdown(): Promise<void> },
): Promise<boolean> {
  // A restore from the console may have made it a trial copy since the process started.
  await confineTrial(dataDir);
  const isJoining = options.join !== undefined && !hasSecrets(dataDir);
  const isNew = !existsSync(nodeFile(dataDir, 'node.json'));
  let replaced: string | undefined;
  const chooseReplaced: NodeChoice['chooseReplaced'] = async (offline) => {
    replaced = await (await import('./replace.ts')).chooseReplaced(offline, options.replace);
    return replaced;
  };
  let isTakenOver = false;
  const drainFolder: NodeChoice['drainFolder'] = async (...args) => {
    await (await import('./take-over.ts')).drainFolder(...args, options.portBase);
    isTakenOver = true;
    if (!options.removeDemo && existsSync(join(dataDir, 'shim')))
      tell("The demo's devices no longer run. To remove them, start once with --remove-demo.");
  };
  const setup = await prepareNode(dataDir, { ...options, chooseReplaced, drainFolder }, tell);
  const ended = Promise.withResolvers<unknown>();
  void awaitShutdown().then(ended.resolve);
  const node = new SiteNode(setup, createNodeLog({ level: LOG_LEVEL, base: null }), ended.resolve);
  if (runningTrial()) await confineTrial(dataDir, node.endpoints());
  restorer.onStaged = () => ended.resolve(undefined);
  const audited: Audited = async (act, action) =>
    (await import('../../offline/audit-log.ts')).auditedOrDeferred(dataDir, act, action);
  const api = await startNodeApi(node, audited);
  const nodeAdmin = new ConsoleNodes(node, api.admission, audited);
  node.parts.services = { restorer, nodeAdmin };
  const flushing = repeat(clock, MINUTE_MS, () => nodeAdmin.flushAudit());
  const stopped = new AbortController();
  try {
    if (isJoining && !options.json) io().stdout.write(`Joined as ${nodeName(node.own)}. Copying the site's data …\n`);
    await node.start();
    watchdog.watch(node.parts);
    const joined = async (): Promise<void> => {
      await caughtUp(node);
      if (replaced !== undefined)
        await (await import('./replace.ts')).settleReplacement(dataDir, replaced, stopped.signal);
    };
    const prepared = async (): Promise<boolean> => {
      if (isJoining) await joined();
      if (isTakenOver)
        await (await import('./adopt-backups.ts'))
          .adoptBackups(dataDir)
          .catch((error) => tell(`Choose the folder of \`lattice backups\` again: ${messageOf(error)}`));
      if (options.apply !== undefined)
        await (await import('./apply-at-start.ts')).applyAtStart(dataDir, options.apply, isNew, tell, stopped.signal);
      if (!options.removeDemo) return true;
      const { removeDemo } = await import('./remove-demo.ts');
      tell(await removeDemo(dataDir, stopped.signal).catch((error) => `The demo was not removed: ${messageOf(error)}`));
      return true;
    };
    const isReady = await Promise.race([ended.promise.then(() => false), prepared()]);
    if (isReady) printResult(options.json, node.endpoints(), banner);
    const growth = growHeapWhenBusy({ clock });
    const failure = await ended.promise;
    growth.cancel();
    if (failure !== undefined) throw failure;
  } finally {
    stopped.abort();
    flushing.cancel();
    const deadline = clock.setTimer(STOP_TIMEOUT_MS, () => process.exit(EXIT.failed));
    await Promise.all([api.stop(), node.stop()]);
    deadline.cancel();
  }
  return restorer.adopt(setup, options);
}

/** Waits until a new node can take over for the others, or warns that it cannot yet. */
async function caughtUp(node: SiteNode): Promise<void> {
  for (const deadlineMs = clock.monotonicMs() + JOIN_WAIT_MS; clock.monotonicMs() < deadlineMs;) {
    const nodes = await node.list();
    const gateways = nodes.filter(({ roles }) => roles.includes('gateway'));
    const voters = gateways.filter(({ raft }) => raft === 'leader' || raft === 'voter');
    const isInRaft =
      (node.parts.agreement?.driver ?? 'raft') !== 'raft' ||
      (gateways.every(({ raft }) => raft !== undefined) && (gateways.length < 3 || voters.length >= 3));
    if ((isInRaft || !node.own.roles.includes('gateway')) && nodes.every(({ history }) => history !== 'copying'))
      return;
    await delay(clock, JOIN_POLL_MS);
  }
  io().stderr.write(
    'This node is still catching up. `lattice node list` shows its state; check the firewall if it does not change.\n',
  );
}
