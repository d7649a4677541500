import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { loadOrCreateSigningKey } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { changeOf } from '../../../core/device/setup/change.ts';
import { type ChangeOutcome, isFailure, outcomeText, sealChange } from '../../../core/device/setup/index.ts';
import { loadMap } from '../../../core/inputs/modbus/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { PI, type PiSetup, type SetupOptions } from '../../../core/operations/pi.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { hasSettings, type SetOptions, setLabel } from './labels.ts';

const POLL_MS = 250;
/** A Pi decides within `updates.withinMs`, by default ten minutes. */
const WAIT_MS_MAX = 660_000;
/** A Pi restarts its shim to test a change, so it counts as offline only after this long. */
const OFFLINE_MS = 60_000;
const CHANGES = ['sensors', 'serial', 'command', 'columns', 'gpioInput', 'gpioOutput', 'remove'] as const;

type Options = SetOptions &
  Omit<SetupOptions, 'map'> & { map: string[]; inputs?: boolean; reboot?: boolean; key?: string } & {
    [other in 'poll' | 'header' | 'node']?: unknown;
  };

export const hasPiOptions = (options: Options): boolean =>
  [...CHANGES, 'inputs' as const, 'reboot' as const, 'key' as const].some((name) => options[name] !== undefined);

export async function isPi(device: string, { data }: SetOptions): Promise<boolean> {
  const endpoints = loadEndpoints(resolve(data));
  const params = { site: endpoints.site, device };
  return (await callGateways(endpoints, PI.setup, { params }).catch(() => undefined)) !== undefined;
}

/** Changes a Pi's sensors and inputs, waits for the outcome, and prints what the Pi has. */
export async function setPi(device: string, options: Options): Promise<number> {
  assertName(device);
  if ((options.poll ?? options.header ?? options.node) !== undefined)
    throw new LatticeError('USAGE', 'A Pi takes no --poll, --header or --node.');
  const endpoints = loadEndpoints(resolve(options.data));
  const params = { site: endpoints.site, device };
  const read = async (): Promise<PiSetup> => {
    const setup = await callGateways(endpoints, PI.setup, { params });
    if ('unavailable' in setup) throw new LatticeError('USAGE', setup.unavailable);
    return setup;
  };
  const wanted = wantedIn(options);
  const change = wanted && changeOf(wanted, (text) => io().stderr.write(`${text}\n`));
  if (options.key !== undefined && !existsSync(options.key))
    throw new LatticeError('USAGE', `${options.key} does not exist. \`lattice artifact key FILE\` creates a key.`);
  let setup = await read();
  const labels = hasSettings(options) ? await setLabel(device, options) : {};
  let changes = setup.changes.filter(({ version }) => version >= setup.since);
  if (wanted && change) {
    const key = options.key && (await loadOrCreateSigningKey(resolve(options.key), { isMirrored: false }));
    const body = key ? { signed: sealChange(change, setup.next, key) } : wanted;
    const { version } = await callGateways(endpoints, PI.change, { params, body });
    setup = await awaitOutcome(read, version);
    changes = [outcomeOf(setup, version)];
  }
  const isApplied = !change || changes.every(({ state }) => state === 'applied');
  const isRebooting = options.reboot === true && setup.needsReboot && isApplied;
  if (isRebooting) await callGateways(endpoints, DEVICES.call, { params, body: { method: 'reboot', params: {} } });
  const { items, omitted, needsReboot } = setup;
  const reboot = isRebooting ? 'It is rebooting.' : `Run \`lattice device set ${device} --reboot\`.`;
  const text = [
    setupText(device, { ...setup, changes }),
    needsReboot && `${device} needs a reboot for its sensors. ${reboot}`,
    !needsReboot && options.reboot && isApplied && 'No reboot is needed.',
  ];
  const json = { ...labels, ...params, changes, items, omitted, needsReboot, isRebooting };
  printResult(options.json, json, text.filter(Boolean).join('\n\n'));
  return change && changes.some(isFailure) ? EXIT.failed : EXIT.ok;
}

/** Undefined if the options ask for no change. */
function wantedIn(options: Options): SetupOptions | undefined {
  const given = [...CHANGES, 'modbus' as const, 'every' as const].filter(
    (name) => [options[name] ?? []].flat().length > 0,
  );
  const wanted: SetupOptions = Object.fromEntries(given.map((name) => [name, options[name]]));
  if (options.map.length > 0) wanted.map = options.map.map(loadMap);
  return Object.keys(wanted).length > 0 ? wanted : undefined;
}

const outcomeOf = ({ changes }: PiSetup, version: number): ChangeOutcome =>
  changes.find((each) => each.version === version) ?? { version, state: 'queued' };
const isOpen = (outcome: ChangeOutcome): boolean => outcome.state !== 'applied' && !isFailure(outcome);

/** Prints the progress, and gives up on a Pi that is offline. */
async function awaitOutcome(read: () => Promise<PiSetup>, version: number): Promise<PiSetup> {
  const startedMs = systemClock.monotonicMs();
  let onlineMs: number | undefined;
  let state = 'queued';
  for (; ; await delay(systemClock, POLL_MS)) {
    const setup = await read();
    const outcome = outcomeOf(setup, version);
    const isTesting = setup.changes.some((each) => each.state === 'testing');
    const nowMs = systemClock.monotonicMs();
    if (setup.isOnline || (isTesting && onlineMs === undefined)) onlineMs = nowMs;
    const isOffline = onlineMs === undefined || nowMs - onlineMs > OFFLINE_MS;
    if (!isOpen(outcome) || isOffline || nowMs - startedMs > WAIT_MS_MAX) return setup;
    if (outcome.state !== state) io().stderr.write(`${oneLine(outcomeText(outcome, true), 300)}\n`);
    state = outcome.state;
  }
}

function setupText(device: string, { changes, items, omitted, isOnline }: PiSetup): string {
  const outcomes = changes.map((each) =>
    oneLine(outcomeText(each, isOnline).replace('add NAME', `add ${device}`), 600),
  );
  if (changes.some(isOpen)) outcomes.push(`See the outcome with \`lattice device set ${device} --inputs\`.`);
  const rows = items.map(({ name, kind, detail, status = '' }) => [name, kind, detail, status]);
  const parts = [
    outcomes.join('\n'),
    rows.length > 0 ? table(['NAME', 'KIND', 'DETAIL', 'STATUS'], rows) : `${device} has no added sensors or inputs.`,
    omitted > 0 && `${omitted} more are not shown.`,
  ];
  return parts.filter(Boolean).join('\n\n');
}
