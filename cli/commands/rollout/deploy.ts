import { bytes, printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { APP_PREFIX } from '../../../core/device/updates/index.ts';
import { ROLLOUTS, type RolloutView } from '../../../core/operations/updates.ts';
import { isMeshName } from '../../../core/protocol/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { selectedAmong } from '../../clients/selection.ts';
import { shutdownSignal } from '../../clients/site.ts';
import { collectProgram } from '../deploy/collect.ts';
import { NAME_LENGTH_MAX, nameOf, publishProgram, say, warn } from '../deploy/program.ts';
import { atSites, beginRollout, hasEnded, type StartOptions, sumOf, textOf } from './rollouts.ts';

interface DeployOptions extends Omit<StartOptions, 'artifact'> {
  file?: string;
  include?: string[];
  name?: string;
  remove?: boolean;
  wait: boolean;
  key?: string;
}

const POLL_MS = 1_000;

/** Exit code 1 if the rollout halted, a device failed, or the command waited and no device was updated. Throws USAGE, DEVICE_DEFINITION_INVALID, ROLLOUT_BUSY and others. */
export async function deploy(options: DeployOptions): Promise<number> {
  const { file, include = [] } = options;
  if ((file === undefined) !== (options.remove === true))
    throw new LatticeError('USAGE', 'Specify either a file or --remove.');
  if (!options.device && !options.where) throw new LatticeError('USAGE', 'Specify --device, --where or both.');
  const name = options.name ?? (file === undefined ? 'none' : nameOf(file));
  if (!isMeshName(name) || name.length > NAME_LENGTH_MAX)
    throw new LatticeError(
      'USAGE',
      `--name must be 1 to ${NAME_LENGTH_MAX} letters, digits, dots, dashes or underscores.`,
    );
  const platforms = await platformsOf(options);
  const program = file === undefined ? undefined : collectProgram(file, { include, platforms, warn });
  const { version, sizeBytes } = await publishProgram(options, name, program);
  let view = await beginRollout({ ...options, artifact: `${APP_PREFIX}${name}@${version}` });
  say(`Signed ${name}@${version} (${bytes(sizeBytes)}), and started the rollout ${view.id}.`);
  if (options.wait) view = await follow(options, view);
  printResult(options.json, view, textOf);
  if (!hasEnded(view)) say(`The rollout continues. See \`lattice rollout status ${view.id}\`.`);
  const hasFailed = view.phase === 'halted' || view.failures.length > 0;
  if (hasFailed && file !== undefined) say("`lattice device logs NAME` shows a device's log.");
  const isUntried = view.phase === 'waiting' && sumOf(view, 'updated') === 0;
  if (isUntried) say('No Pi has run the program yet. The deployment stands, so each gets it when it connects.');
  return hasFailed || (options.wait && (isUntried || !hasEnded(view))) ? EXIT.failed : EXIT.ok;
}

/** The platforms of the selected Pis. Throws USAGE if a name or pattern selects none. */
async function platformsOf(options: DeployOptions): Promise<Map<string, string>> {
  const { where, device: patterns } = options;
  if (where) await selectedAmong(options, where, patterns, options.site);
  const body = { devices: atSites(options, patterns ?? ['*']), where };
  const { platforms, omitted } = await callSite(options, ROLLOUTS.programTargets, { body });
  for (const device of omitted) say(`Omitted ${device}: its shim is too old, or has updates off.`);
  return new Map(Object.entries(platforms));
}

/** Prints each change until the rollout ends or the user interrupts. */
async function follow(options: DeployOptions, started: RolloutView): Promise<RolloutView> {
  const signal = shutdownSignal();
  let view = started;
  let shown: string[] = [];
  while (!hasEnded(view) && !signal.aborted) {
    await delay(systemClock, POLL_MS, signal);
    // The rollout outlives a gateway's restart.
    const all = await callSite(options, ROLLOUTS.list).catch(
      (error: unknown) => `Waiting for the site: ${messageOf(error)}`,
    );
    if (typeof all !== 'string') view = all.find(({ id }) => id === view.id) ?? view;
    const lines = typeof all === 'string' ? [all] : progressOf(view);
    if (!hasEnded(view)) for (const line of lines) if (!shown.includes(line)) say(line);
    shown = lines;
  }
  return view;
}

function progressOf(view: RolloutView): string[] {
  const { wave, waves, pending, failures } = view;
  return [
    `Wave ${wave} of ${waves.length}: ${sumOf(view, 'updated')} of ${sumOf(view, 'devices')} updated.`,
    ...pending.map(({ device, state }) => `  ${device}: ${state}`),
    ...failures.map(({ device, reason }) => `  ${device}: failed: ${reason}`),
  ];
}
