import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult, table } from '../../../core/base/command/output.ts';
import { escapeField } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { DEPLOYMENTS, plainName, ROLLOUTS, type RolloutView } from '../../../core/operations/updates.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { selectedAmong } from '../../clients/selection.ts';
import { printJson } from '../../clients/site.ts';
import { partsOf } from '../artifact/artifacts.ts';

interface Options {
  data: string;
  json: boolean;
}

export interface StartOptions extends Options {
  artifact: string;
  device?: string[];
  where?: string[];
  site?: string[];
  first?: string[];
  waves: { share?: number; count?: number }[];
  /** Percent. */
  failingMax: number;
  patienceS: number;
}

/** Throws ARTIFACT_UNKNOWN, ROLLOUT_BUSY, UNREACHABLE and the gateway's errors. */
export async function startRollout(options: StartOptions): Promise<number> {
  if (options.where) await selectedAmong(options, options.where, options.device, options.site);
  print(options.json, await beginRollout(options));
  return EXIT.ok;
}

/** The names or patterns as `SITE/NAME`, at each selected site. */
export function atSites({ data, site }: Pick<StartOptions, 'data' | 'site'>, names: string[]): string[] {
  return (site ?? [loadEndpoints(resolve(data)).site]).flatMap((each) => names.map((name) => `${each}/${name}`));
}

export function beginRollout(options: StartOptions): Promise<RolloutView> {
  const { device = ['*'], where, first = [], waves, failingMax, patienceS } = options;
  const body = {
    ...partsOf(options.artifact),
    devices: atSites(options, device),
    ...(where && { where }),
    first: atSites(options, first),
    waves,
    failingMax: failingMax / 100,
    patienceMs: patienceS * 1_000,
  };
  return callSite(options, ROLLOUTS.start, { body });
}

/** Exit code 1 if a listed rollout was halted. Throws ROLLOUT_UNKNOWN, UNREACHABLE. */
export async function showRollouts({ data, json, id }: Options & { id?: string }): Promise<number> {
  const all = await callSite({ data }, ROLLOUTS.list);
  const isShown = (one: RolloutView): boolean =>
    id === undefined ? one === all.at(-1) || !['done', 'halted'].includes(one.phase) : one.id === id;
  const shown = all.filter(isShown);
  if (id !== undefined && shown.length === 0) throw new LatticeError('ROLLOUT_UNKNOWN', `There is no rollout ${id}.`);
  if (json) printJson(shown);
  else io().stdout.write(shown.length === 0 ? 'There are no rollouts.\n' : `${shown.map(textOf).join('\n\n')}\n`);
  return shown.some(({ phase }) => phase === 'halted') ? EXIT.failed : EXIT.ok;
}

export async function changeRollout(options: Options & { id: string; change: 'halt' | 'resume' }): Promise<number> {
  const params = { id: options.id };
  print(options.json, await callSite(options, ROLLOUTS[options.change], { params }));
  return EXIT.ok;
}

export async function listDeployments(options: Options): Promise<number> {
  const all = await callSite(options, DEPLOYMENTS.list);
  const rows = all.map(({ id, program, version, selector, running, devices, isHalted, hasRelease, by }) => [
    ...[id, `${program}@${version}`, selector],
    ...[`${running} of ${devices}`, isHalted ? 'HALTED' : hasRelease ? 'standing' : 'NO RELEASE', by],
  ]);
  const text = table(['ID', 'PROGRAM', 'FOR', 'INSTALLED', 'STATE', 'BY'], rows);
  return printResult(options.json, all, all.length === 0 ? 'There are no deployments.' : text);
}

export async function removeDeployment(options: Options, id: string): Promise<number> {
  await callSite(options, DEPLOYMENTS.remove, { params: { id } });
  const text = `Removed ${id}. Its Pis keep the program, unless another deployment or a profile has one for them.`;
  return printResult(options.json, { removed: id }, text);
}

function print(json: boolean, view: RolloutView): void {
  printResult(json, view, textOf);
}

const PHASES: Record<Exclude<RolloutView['phase'], 'waiting' | 'done'>, string> = {
  telling: 'in progress',
  watching: 'in progress',
  halting: 'halting',
  halted: 'HALTED',
};

const devicesText = (count: number): string => `${count} ${count === 1 ? 'device' : 'devices'}`;

export const sumOf = ({ waves }: RolloutView, key: keyof RolloutView['waves'][number]): number =>
  waves.reduce((sum, one) => sum + one[key], 0);
export const hasEnded = ({ phase }: RolloutView): boolean => ['waiting', 'done', 'halted'].includes(phase);

function stateOf(view: RolloutView): string {
  const { phase, absent = 0 } = view;
  if (phase !== 'waiting' && phase !== 'done') return PHASES[phase];
  const [updated, failed, away] = [sumOf(view, 'updated'), sumOf(view, 'failed'), sumOf(view, 'away')];
  const but = failed === 0 ? '' : `, but it has FAILED on ${devicesText(failed)}`;
  if (phase === 'waiting')
    return `has updated ${devicesText(updated)}, and waits for ${devicesText(absent + away)}${but}`;
  if (sumOf(view, 'devices') === 0) return 'ended without updating a device. See `lattice deployment list`';
  return `done${away === 0 ? '' : ` except for ${away} offline`}${but}`;
}

export function textOf(view: RolloutView): string {
  const { id, name, version, phase, reason, wave, waves, failures, pending } = view;
  const rows = waves.map((one, at) => [
    `${at + 1}${at + 1 === wave && phase !== 'done' && phase !== 'waiting' ? ' *' : ''}`,
    ...[one.devices, one.updated, one.failed, one.away, one.waiting].map(String),
  ]);
  return [
    `${id}: ${plainName(name)}@${version} ${stateOf(view)}${reason === undefined ? '.' : `. ${escapeField(reason)}`}`,
    table(['WAVE', 'DEVICES', 'UPDATED', 'FAILED', 'OFFLINE', 'WAITING'], rows),
    ...failures.map(({ device, reason: why }) => `${device}: ${escapeField(why)}`),
    ...pending.map(({ device, state }) => `${device}: ${escapeField(state)}`),
  ].join('\n');
}
