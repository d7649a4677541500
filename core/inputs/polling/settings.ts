import type { AccountDirectory } from '../../auth/index.ts';
import { LatticeError, type Part, phrase } from '../../base/errors/index.ts';
import { loadMap, type RegisterMap } from '../modbus/index.ts';
import type { Endpoint } from './descriptor.ts';
import { type Polling, parsePolling } from './pollers.ts';

type Endpoints = { gateways: readonly { id: string }[]; nodes?: unknown };

export interface PollOptions {
  modbus?: string;
  /** The Modbus register map. A string is the name of a built-in map, or the path of a file on this machine. */
  map?: string | RegisterMap;
  poll?: string;
  header?: string[];
  /** The polling interval, in ms. */
  every?: number;
  node?: string;
}

const EVERY_MS_DEFAULT = 10_000;

const usage = (text: Part[] | string): LatticeError => new LatticeError('USAGE', text);

/**
 * Applies the options to an account's polling settings. One node polls a network endpoint, so `moved` has the new settings of the
 * other accounts there whose node changes. Throws USAGE, and the errors of loadMap.
 */
export function pollingOf(
  { directory: { records }, endpoints }: { directory: AccountDirectory; endpoints: Endpoints },
  account: string,
  options: PollOptions,
): { polling: Polling; moved: [account: string, Polling][] } {
  const all = new Map(
    [...records].flatMap(([name, { poll, isRemoved }]) => (poll && !isRemoved ? [[name, poll as Polling]] : [])),
  );
  const before = all.get(account);
  const changed = withOptions(before, options);
  const { key, isLocal } = endpointOf(changed);
  // Two machines may each have a serial port of the same name.
  const sharing = isLocal ? [] : [...all].filter(([name, other]) => name !== account && endpointOf(other).key === key);
  const model = sharing[0]?.[1] ?? (before && endpointOf(before).isLocal === isLocal ? before : undefined);
  // The first gateway is that of the data folder's node, or the one logged in to.
  const usual = model?.node ?? (isLocal ? endpoints.gateways[0]?.id : undefined);
  const node = options.node === undefined ? usual : gatewayOf(endpoints, options.node);
  if (isLocal && node === undefined)
    throw usage(phrase`A serial port is polled by the node that has it${{ advice: '; name it with --node' }}.`);
  return {
    polling: { ...changed, node },
    moved: sharing.filter(([, other]) => other.node !== node).map(([name, other]) => [name, { ...other, node }]),
  };
}

function withOptions(before: Polling | undefined, options: PollOptions): Polling {
  const kind = options.modbus !== undefined ? 'modbus' : options.poll !== undefined ? 'http' : before?.kind;
  if (kind === undefined) throw usage(phrase`The device is not polled. Give --modbus or --poll.`);
  if (kind !== 'modbus' && options.map !== undefined) throw usage(phrase`--map needs --modbus.`);
  if (kind !== 'http' && options.header !== undefined) throw usage(phrase`--header needs --poll.`);
  const kept = (before?.kind === kind ? before.settings : {}) as { url?: string; map?: unknown; headers?: string[] };
  const url = options.modbus ?? options.poll ?? kept.url;
  const map = typeof options.map === 'string' ? loadMap(options.map) : (options.map ?? kept.map);
  if (kind === 'modbus' && map === undefined) throw usage(phrase`--modbus needs --map, a shipped map or a YAML file.`);
  // Headers may be secrets, which must not follow the device to another server.
  const isSameServer = URL.parse(url ?? '')?.origin === URL.parse(kept.url ?? '')?.origin;
  const headers = options.header?.filter(Boolean) ?? (isSameServer ? kept.headers : undefined);
  const everyMs = options.every ?? before?.everyMs ?? EVERY_MS_DEFAULT;
  return { kind, everyMs, settings: parsePolling({ kind, everyMs, settings: { url, map, headers } }).settings };
}

function endpointOf(polling: Polling): Endpoint {
  const { poller, settings } = parsePolling(polling);
  return poller.endpointOf(settings);
}

function gatewayOf({ gateways, nodes }: Endpoints, name: string): string | undefined {
  const found = gateways.find(({ id }) => id === name.replace(/^node-/, 'gateway-') || id === name);
  if (found !== undefined || name === 'any') return found?.id;
  const names = gateways.map(({ id }) => (nodes ? id.replace('gateway-', 'node-') : id));
  throw usage(phrase`--node must be \`any\` or one that runs a gateway: ${names.join(', ')}.`);
}

/** The polling settings to record in the audit log. They omit secrets, since users with the `reader` role can read that log. */
export function auditDetails(polling: Polling, { map }: PollOptions): Record<string, string | number> {
  const { poller, settings, everyMs, node = 'any' } = parsePolling(polling);
  return { source: poller.sourceOf(settings), everyMs, node, ...(typeof map === 'string' && { map }) };
}
