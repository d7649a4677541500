import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect, defineDevice } from '../../library/index.ts';
import { json } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';

it('runs a definition on a site: units, kinds, an automation, a method, a setting and a failure', async () => {
  const node = await TestNode.start();
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-definition-'));
  onTestFinished(() => node.destroy().finally(() => rmSync(dataDir, { recursive: true })));
  const bed = { moisture: 20, isOpen: undefined, isBroken: false, isStopped: false };
  const greenhouse = defineDevice({
    model: 'Greenhouse',
    metrics: { moisture: { unit: '%' }, poured: { unit: 'L', kind: 'counter', label: 'Water used' } },
    settings: { litres: 1 },
    start: ({ isSimulated, settings }) => ({
      read() {
        if (bed.isBroken) throw new Error('No probe');
        return { moisture: bed.moisture, poured: settings.litres };
      },
      switches: { valve: (isOn) => (bed.isOpen = isOn) },
      methods: { flush: ({ seconds }) => ({ seconds, isSimulated }) },
      onSettings({ litres }) {
        if (litres < 0) throw new Error('Must not be negative.');
      },
      stop: () => (bed.isStopped = true),
    }),
  });
  const login = { ...(await json(node, 'device add gh')), dataDir };
  await expect(connect(greenhouse, { ...login, settings: { litre: 2 } })).rejects.toThrow('litre');
  await expect(connect({ ...greenhouse, start: () => null.x }, login)).rejects.toThrow(/^gh, at .*long\.test\.ts:\d+/);
  const device = await connect(greenhouse, { ...login, settings: { intervalMs: 200 } });
  onTestFinished(() => device.close());
  const shown = (expected) =>
    eventually(async () => expect(await json(node, 'device show gh')).toMatchObject(expected));
  await shown({
    meta: { model: 'Greenhouse' },
    metrics: { moisture: 20, valve: false },
    units: { poured: 'L' },
    roles: { poured: 'counter' },
    labels: { poured: 'Water used' },
  });

  await node.cli('automation add water --device gh --switch gh --when', 'moisture < 30');
  await eventually(() => expect(bed.isOpen).toBe(true));
  expect(await json(node, 'device call gh flush {"seconds":3}')).toMatchObject({
    result: { seconds: 3, isSimulated: false },
  });
  await json(node, 'shadow set gh litres 5');
  await shown({ metrics: { poured: 5, valve: true } });

  const warned = new Promise((resolve) => device.on('warning', resolve));
  bed.isBroken = true;
  expect(await warned).toMatchObject({ code: 'DEVICE_CODE_FAILED' });
  bed.isBroken = false;
  await json(node, 'shadow set gh intervalMs 300000');
  await shown({ silence: { intervalMs: 300_000, source: 'declared' } });
  await device.close();
  expect(bed).toMatchObject({ isOpen: false, isStopped: true });
  await shown({ metrics: { valve: false } });
});
