import type { Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { waitAtMost } from '../../../core/base/time/index.ts';
import { outputOf, quoteLiteral } from '../../../core/clients/store-client/index.ts';
import type { Device, DeviceDetails } from '../../../core/operations/device-view.ts';
import { isMeshName, SIMULATED_BOOT } from '../../../core/protocol/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { DeviceView, Row, Viewer } from './view.ts';

/** A note that takes longer than this is left out. */
const NOTE_WAIT_MS = 4_000;

type Given = Needs<'devices' | 'inputRules' | 'inspector' | 'metrics' | 'originsOf' | 'store'>;

/** A device by its name or label, with what explains its missing or doubtful values. Throws ACCOUNT_NOT_FOUND, USAGE. */
export async function deviceDetails(
  parts: Given,
  view: DeviceView,
  { site, name }: { site: string; name: string },
  viewer: Viewer,
  user: Identity,
): Promise<DeviceDetails> {
  const { devices, config, clock, inspector } = parts;
  let found = isMeshName(name) ? await view.rows({}, viewer, site, [name]) : undefined;
  // Only a label needs a search through all devices.
  if (!found?.rows.length) found = await view.rows({}, viewer, site);
  const device = (await view.builder(viewer))(named(found.rows, name));
  const [own, isOwn] = [devices.ownName(device.device, site), site === config.site];
  const details: DeviceDetails = {
    device,
    lacks: found.lacks,
    isUnwatched: device.importedUntilMs !== undefined,
    assumedUnits: [],
    unread: [],
    oversized: [],
    ...(isOwn && (await parts.originsOf()?.(device.device, viewer.sees))),
  };
  const notes = [
    async () => {
      details.isUnwatched ||= await hasDirectWrites(parts, device);
    },
    async () => {
      const all = isOwn ? parts.metrics() : undefined;
      const views =
        (await all?.listImported(device.device, viewer.sees)) ?? all?.list(device.device, viewer.sees) ?? [];
      details.assumedUnits = views.flatMap(({ metric, unit, isUnitAssumed }) =>
        isUnitAssumed ? { metric, unit } : [],
      );
    },
    // As at their own routes, a user with a scope gets neither unread topics nor rejections.
    async () => {
      const listed = isOwn && !viewer.sees ? await parts.inputRules()?.list(user) : undefined;
      const unread = listed?.unread ?? [];
      details.unread = unread.filter(({ account, keys }) => account === own || (keys && own.startsWith(`${account}.`)));
    },
    async () => {
      const inquiry = { site, device: own, user: { username: user.username, role: user.role } };
      const rejections = viewer.sees ? [] : (await inspector.rejections(inquiry)).rejections;
      details.oversized = rejections.filter(({ code }) => code === 'PACKET_TOO_LARGE');
    },
  ];
  await waitAtMost(clock, NOTE_WAIT_MS, Promise.allSettled(notes.map((note) => note())));
  return details;
}

function named(rows: Row[], name: string): Row {
  const isName = (text: string | undefined): boolean => text?.normalize() === name.normalize();
  const exact = rows.filter(({ device }) => device === name);
  const [first, ...others] = exact[0] ? exact : rows.filter(({ meta, label }) => isName(label) || isName(meta?.name));
  if (first === undefined)
    throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(name)}.`);
  if (others.length === 0) return first;
  const names = [first, ...others].map(({ device }) => device).sort();
  throw new LatticeError('USAGE', `Several devices have that name: ${names.join(', ')}.`);
}

/** Whether one of the device's latest points bypassed the gateways, which write `tq` with each reading. */
async function hasDirectWrites({ config, store }: Needs<'store'>, { site, device }: Device): Promise<boolean> {
  if (!outputOf(config.store).isEmbedded) return false;
  const of = `site = ${quoteLiteral(site)} AND device = ${quoteLiteral(device)}`;
  const [series] = await store.query(
    `SELECT * FROM reading WHERE ${of} AND time > now() - 1d ORDER BY time DESC LIMIT 100`,
  );
  const [tq = -1, boot = -1] = ['tq', 'boot'].map((field) => series?.columns.indexOf(field));
  return series?.values.some((row) => (row[tq] ?? null) === null && row[boot] !== SIMULATED_BOOT) ?? false;
}
