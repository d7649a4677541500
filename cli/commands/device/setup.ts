import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { assertName } from '../../../core/accounts/index.ts';
import { loadOrCreateSigningKey } from '../../../core/auth/index.ts';
import { io } from '../../../core/command/io.ts';
import { oneLine, printResult, table } from '../../../core/command/output.ts';
import { type ChangeOutcome, sealChange } from '../../../core/device/setup/index.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { loadMap } from '../../../core/modbus/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { PI, type PiSetup, type SetupOptions } from '../../../core/operations/pi.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { changeOf } from '../../../firmware-shim/flash/plan/change.ts';
import { type SetOptions, setLabel } from './labels.ts';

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
type Outcome = Omit<ChangeOutcome, 'state'> & { state: ChangeOutcome['state'] | 'queued' };

export const hasPiOptions = (options: Options): boolean =>
  [...CHANGES, 'inputs' as const, 'reboot' as const, 'key' as const].some((name) => options[name] !== undefined);

/** False if no gateway responds: a polled device can be changed without one. */
export async function isPi(device: string, { data }: SetOptions): Promise<boolean> {
  const endpoints = loadEndpoints(resolve(data));
  const params = { site: endpoints.site, device };
  const entry = await callGateways(endpoints, DEVICES.get, { params }).catch(() => undefined);
  return entry?.meta?.manufacturer === 'lattice-shim';
}

/** Changes a Pi's sensors and inputs, waits for the outcome, and prints what the Pi has. */
export async function setPi(device: string, options: Options): Promise<number> {
  assertName(device);
  if ((options.poll ?? options.header ?? options.node) !== undefined)
    throw new LatticeError('USAGE', 'A Pi takes no --poll, --header or --node.');
  const endpoints = loadEndpoints(resolve(options.data));
  const params = { site: endpoints.site, device };
  const read = (): Promise<PiSetup> => callGateways(endpoints, PI.setup, { params });
  const given = [...CHANGES, 'modbus' as const, 'every' as const].filter(
    (name) => [options[name] ?? []].flat().length > 0,
  );
  const wanted: SetupOptions = Object.fromEntries(given.map((name) => [name, options[name]]));
  if (options.map.length > 0) wanted.map = options.map.map(loadMap);
  const change =
    Object.keys(wanted).length > 0 ? changeOf(wanted, (text) => io().stderr.write(`${text}\n`)) : undefined;
  if (options.key !== undefined && !existsSync(options.key))
    throw new LatticeError('USAGE', `${options.key} does not exist. \`lattice artifact key FILE\` creates a key.`);
  let setup = await read();
  const labels =
    (options.label ?? options.location ?? options.silentAfter) === undefined ? {} : await setLabel(device, options);
  let outcome: Outcome | undefined;
  if (change !== undefined) {
    const key = options.key && (await loadOrCreateSigningKey(resolve(options.key), { isMirrored: false }));
    const body = key ? { signed: sealChange(change, setup.next, key) } : wanted;
    const { version } = await callGateways(endpoints, PI.change, { params, body });
    [setup, outcome] = await awaitOutcome(read, version);
  }
  const isFailed = outcome?.state === 'refused' || outcome?.state === 'rolled back';
  const isRebooting = options.reboot === true && setup.needsReboot && (outcome?.state ?? 'applied') === 'applied';
  if (isRebooting) await callGateways(endpoints, DEVICES.call, { params, body: { method: 'reboot', params: {} } });
  const { items, omitted, needsReboot, queued, isOnline, changes } = setup;
  const rows = items.map(({ name, kind, detail, status = '' }) => [name, kind, detail, status]);
  const [last, [version]] = [changes.at(-1), queued];
  const isQueued = version !== undefined && last?.state !== 'testing' && last?.state !== 'waiting';
  const shown = outcome ?? (isQueued ? { version, state: 'queued' as const } : last);
  const reboot = isRebooting ? 'It is rebooting.' : `Run \`lattice device set ${device} --reboot\`.`;
  const text = [
    shown && outcomeText(device, shown, isOnline),
    outcome === undefined && setup.refusal && oneLine(`The Pi refuses the shadow's setting. ${setup.refusal}`, 300),
    rows.length > 0 ? table(['NAME', 'KIND', 'DETAIL', 'STATUS'], rows) : `${device} has no added sensors or inputs.`,
    omitted > 0 && `${omitted} more are not shown.`,
    needsReboot
      ? `${device} needs a reboot for its sensors. ${reboot}`
      : options.reboot && !isFailed && 'No reboot is needed now.',
  ];
  const json = {
    ...labels,
    ...params,
    change: shown,
    refusal: setup.refusal,
    items,
    omitted,
    queued,
    needsReboot,
    isRebooting,
  };
  printResult(options.json, json, text.filter(Boolean).join('\n\n'));
  return isFailed ? EXIT.failed : EXIT.ok;
}

async function awaitOutcome(read: () => Promise<PiSetup>, version: number): Promise<[PiSetup, Outcome]> {
  const startedMs = systemClock.monotonicMs();
  let [onlineMs, said] = [Number.NEGATIVE_INFINITY, ''];
  for (; ; await delay(systemClock, POLL_MS)) {
    const [setup, nowMs] = [await read(), systemClock.monotonicMs()];
    const outcome: Outcome =
      setup.changes.find((each) => each.version === version) ??
      (setup.refusal === undefined
        ? { version, state: 'queued' }
        : { version, state: 'refused', reason: setup.refusal });
    if (setup.isOnline || (outcome.state === 'testing' && said === '')) onlineMs = nowMs;
    const isOpen = ['queued', 'waiting', 'testing'].includes(outcome.state);
    if (!isOpen || nowMs - onlineMs > OFFLINE_MS || nowMs - startedMs > WAIT_MS_MAX) return [setup, outcome];
    const progress = outcome.state === 'testing' ? 'The Pi is testing the change…' : outcome.reason;
    if (progress && progress !== said) io().stderr.write(`${oneLine(progress, 300)}\n`);
    said = progress ?? said;
  }
}

function outcomeText(device: string, { version, state, reason = '' }: Outcome, isOnline: boolean): string {
  const later = `See the outcome with \`lattice device set ${device} --inputs\`.`;
  const text = {
    applied: 'is applied.',
    refused: 'was REFUSED.',
    'rolled back': 'was ROLLED BACK.',
    testing: `is being tested. ${later}`,
    waiting: 'is waiting.',
    queued: `is queued${isOnline ? '' : `: ${device} is offline, and takes it when it returns`}. ${later}`,
  }[state];
  return oneLine(`Change ${version} ${text} ${reason.replace('add NAME', `add ${device}`)}`.trim(), 600);
}
