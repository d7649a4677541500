import { expect, it } from 'vitest';
import { encodeWanted } from '../../../../core/device/updates/index.ts';
import { DEPLOYMENT_RECORDS } from '../../../../gateway/features/updates/collection.ts';
import { Deployments } from '../../../../gateway/features/updates/deployments.ts';

it.each([
  ['leaves a Pi that another site has given a later program', 'north', 1, []],
  ['takes a Pi back for a deployment that is later still', 'north', 3, [['south/pump']]],
  ['takes a Pi back from a program that its own site no longer deploys', undefined, 1, [['south/pump']]],
])('%s', async (_, origin, version, expected) => {
  const record = { ...DEPLOYMENT_RECORDS.example?.({ device: 'pump' }), version };
  const wanted = { name: '_app.other', version: 2, attempt: 1, from: ['http://south:8181'] };
  const begun: string[][] = [];
  const deployments = new Deployments({
    config: { site: 'south', siteKey: 'key' },
    clock: { monotonicMs: () => 0 },
    records: { read: async () => ({ records: new Map([[record.id, record]]) }) },
    profiles: { read: async () => ({ records: new Map() }) },
    artifacts: {
      list: async () => [
        { manifest: { name: record.name, version, label: record.digest }, release: {} },
        { manifest: wanted, release: {}, origin },
      ],
    },
    devices: { labels: { catchUp() {} }, matching: () => ['pump'], factsOf: () => ({}), ownName: (name) => name },
    evidenceOf: () => ({
      availability: 'online',
      meta: { manufacturer: 'lattice-shim', runsApps: true },
      state: {},
      desired: { settings: { app: encodeWanted(wanted) } },
    }),
    rollouts: { begin: ({ devices }) => begun.push(devices) },
  });
  await deployments.reconcile([]);
  expect(begun).toEqual(expected);
});
