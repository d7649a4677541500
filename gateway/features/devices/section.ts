import { DEVICES, meshName } from '../../../core/operations/devices.ts';
import { deviceSettingsSchema, withoutSecrets } from '../../../core/protocol/index.ts';
import { LABELS, labelChange } from '../../admin/index.ts';
import { section } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';

/** Labels are never pruned: devices get them as they enrol, and a lost location would take a device out of its rules. */
export const labelsSection = ({ collections, config: { site } }: Needs<'collections'>) =>
  section({
    key: 'labels',
    schema: deviceSettingsSchema
      .pick({})
      .extend({ device: meshName, ...deviceSettingsSchema.shape })
      .strict(),
    idOf: ({ device }) => device,
    read: async () =>
      Array.from((await collections.of(LABELS).read()).records, ([device, { attributes, ...label }]) => ({
        device,
        ...label,
        attributes: attributes && withoutSecrets(attributes),
      })),
    check: ({ device, ...label }) => ({ device, ...labelChange(device, undefined, label, () => []).after }),
    refs: ({ device }) => [{ device }],
    write({ device, label = '', location = '', silentAfterMs = null, ...given }, call, known) {
      const cleared = Object.fromEntries(Object.keys(known?.attributes ?? {}).map((key) => [key, '']));
      const body = { label, location, silentAfterMs, attributes: { ...cleared, ...given.attributes } };
      return call(DEVICES.label, { params: { site, device }, query: { isNew: 'true' }, body });
    },
  });
