import { type AccountRecord, type Grants, mergeGrants } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import {
  CONVENTIONS,
  type Convention,
  descriptorOf,
  HTTP_KINDS,
  type HttpKind,
  type HttpKindName,
  isHttpKind,
  type Login,
} from '../../core/inputs/index.ts';
import { hostPort } from '../../core/net/index.ts';
import type { RowKind } from '../../core/operations/device-batches.ts';

/** Matches topic trees that many devices share, so that no device name may grant one of them whole. */
const SHARED_TREE =
  /^(mesh|lattice|home|homeassistant|tele|stat|cmnd|tasmota|zigbee2mqtt|shellies|esphome|rtl_433|v3|application|homie|homie\/5|spBv1\.0)\/#$/;

/**
 * The topic filters that a device with this firmware may use. Throws USAGE if its name would give it access to other devices'
 * topics.
 */
export function kindGrants(
  kind: Convention | HttpKindName,
  device: string,
): { publish: string[]; subscribe: string[] } {
  if (isHttpKind(kind)) return { publish: [...((HTTP_KINDS[kind] as HttpKind).publish ?? [])], subscribe: [] };
  const named = (filters: string[]): string[] => filters.map((filter) => filter.replace('%u', () => device));
  const { publish, subscribe } = descriptorOf(kind);
  const shared = named(publish.filter((filter) => filter.includes('%u'))).find((filter) => SHARED_TREE.test(filter));
  if (shared !== undefined) throw new LatticeError('USAGE', `Choose another name: other devices use ${shared}.`);
  return { publish: named(publish), subscribe: named(subscribe) };
}

export const grantsOfRow = (kind: RowKind | undefined, device: string): Grants =>
  mergeGrants(kind === undefined || kind === 'lattice' || kind === 'none' ? {} : kindGrants(kind, device));

/** An account does not store its kind, so this finds the firmware whose topics it may use. A polled device has no login of its own. */
export function kindOfAccount(name: string, record: AccountRecord | undefined): RowKind {
  if (record?.role !== 'device' || record.isRemoved || record.poll !== undefined) return 'none';
  if (isHttpKind(record.httpKind)) return record.httpKind;
  const isGranted = (kind: Convention): boolean =>
    descriptorOf(kind).publish.every((filter) => record.acl?.publish?.includes(filter.replace('%u', () => name)));
  return CONVENTIONS.find(isGranted) ?? 'lattice';
}

/** The MQTT settings to enter in a firmware, with instructions. */
export function kindSetup(kind: Convention, login: Login): { settings: string; place: string; notes: string[] } {
  const { place, settings, isHub } = descriptorOf(kind);
  const lines = settings({ ...login, address: hostPort(login.host, login.port) });
  const naming = isHub ? [`Its devices appear as ${login.username}.NAME.`] : [];
  const tls = 'This mesh accepts only TLS: also turn it on in the firmware, and give it the CA if it takes one.';
  return { settings: lines.join('\n'), place, notes: login.isTls ? [...naming, tls] : naming };
}
