import { z } from 'zod';
import { artifactNameSchema, artifactVersionSchema } from '../../../core/device/artifacts/index.ts';
import { ROLLOUT_DEFAULTS, wavesSchema } from '../../../core/operations/updates.ts';
import { selects } from '../../../core/protocol/devices/selector.ts';
import { type DeviceFacts, matchesPattern } from '../../../core/protocol/index.ts';
import type { Declaration } from '../../collections/index.ts';
import { movedLocations, movedSelector } from '../alerts/core/index.ts';

const names = z.array(z.string());
const schema = z.object({
  id: z.string(),
  /** A later deployment has a higher one. Versions cannot tell, since a profile may return to an earlier program. */
  order: z.int(),
  name: artifactNameSchema,
  version: artifactVersionSchema,
  /** Identifies the content, which may be published again under a higher version. */
  digest: z.string(),
  /** If set, the profile selects the devices, and `selector` is empty. */
  profile: z.string().optional(),
  selector: z.object({ devices: names, exclude: names, locations: names, where: names.readonly().optional() }),
  /** The canaries, which get the program even if the selector omits them. */
  first: names,
  pace: z.object({ waves: wavesSchema, failingMax: z.number(), patienceMs: z.number() }),
  by: z.string(),
  /** Whether one of its rollouts has completed, and whether the last one has halted. Only the newest rollouts are kept. */
  isProven: z.boolean(),
  isHalted: z.boolean(),
});
export type Deployment = z.infer<typeof schema>;

export const DEPLOYMENT_RECORDS: Declaration<Deployment> = {
  name: 'deployment',
  prefix: 'lattice/deployments/',
  schema,
  // A pattern is a standing order, so a deployment depends only on the devices that it names.
  refs: ({ id: part, selector }) =>
    selector.devices.filter((device) => !device.includes('*')).map((device) => ({ device, part })),
  example: ({ device }) => ({
    id: 'example',
    order: 1,
    name: '_app.fan',
    version: 1,
    digest: 'sha256:0',
    selector: { devices: [device], exclude: [], locations: [] },
    first: [],
    pace: ROLLOUT_DEFAULTS,
    by: 'ann',
    isProven: false,
    isHalted: false,
  }),
  moved(record, change) {
    const { kind, from, to, site, isMerge } = change;
    if (site !== undefined) return record;
    if (kind === 'location') return { ...record, selector: movedLocations(record.selector, change) };
    const first = record.first.map((name) => (name === from ? to : name));
    const selector = movedSelector(record.selector, from, to, isMerge);
    return { ...record, first, selector: { ...selector, devices: [...new Set(selector.devices)] } };
  },
};

/**
 * The deployments that apply to a device, the winner first: the latest, except that one that names the device wins over its profile.
 * `all` is sorted latest first, and `profile` is the one from which the device takes its program.
 */
export function deploymentsOf(all: readonly Deployment[], device: string, facts: DeviceFacts, profile?: string) {
  const matching = all.filter((one) =>
    one.profile ? one.profile === profile : one.first.includes(device) || selects(one.selector, device, facts),
  );
  const isNamed = matching.some(({ selector }) => selector.devices.includes(device));
  return isNamed ? matching.filter((one) => one.profile === undefined) : matching;
}

/** Whether no device can need `older` any more. One that works stays until the later one is proven, as the fallback during a halt. */
export function supersedes(later: Deployment, older: Deployment): boolean {
  if (later.order <= older.order || later.profile !== older.profile) return false;
  if (older.isProven && !older.isHalted && !later.isProven) return false;
  const [one, other] = [later.selector, older.selector];
  const isNoNarrower = (key: 'where' | 'exclude'): boolean => !one[key]?.length || `${one[key]}` === `${other[key]}`;
  const isCovered = (name: string): boolean => one.devices.some((pattern) => matchesPattern(pattern, name));
  return isNoNarrower('where') && isNoNarrower('exclude') && other.devices.every(isCovered);
}
