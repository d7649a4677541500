import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { TRIAL_FILE } from '../../core/site/trial/index.ts';
import { run } from '../support/mesh.ts';
import { WebhookReceiver } from '../support/webhook.ts';

it.each([
  ['denies', 'TRIAL_COPY'],
  ['without a trial, allows', 'done'],
])('%s the outside effects of a feature that knows nothing of trials, in every thread', async (_, outcome) => {
  const [folder, hook] = [mkdtempSync(join(tmpdir(), 'lattice-trial-')), await WebhookReceiver.start()];
  onTestFinished(() => hook.stop().finally(() => rmSync(folder, { recursive: true })));
  const dataDir = join(folder, 'data');
  mkdirSync(dataDir);
  writeFileSync(`${dataDir}-beside`, 'kept');
  if (outcome !== 'done') writeFileSync(join(dataDir, TRIAL_FILE), '');
  else writeFileSync(join(dataDir, 'trial'), '');
  const { stdout, stderr } = await run(process.execPath, [
    join(import.meta.dirname, 'new-feature.ts'),
    dataDir,
    hook.url,
  ]);
  expect(stderr).toBe('');
  const threads = stdout.trim().split('\n');
  expect(threads).toHaveLength(2);
  for (const { writeInside, readOutside, ...outside } of threads.map((line) => JSON.parse(line))) {
    expect([writeInside, readOutside]).toEqual(['done', 'done']);
    expect(outside).toEqual(Object.fromEntries(Object.keys(outside).map((name) => [name, outcome])));
  }
  expect([hook.requests.length, readdirSync(folder).length, readFileSync(`${dataDir}-beside`, 'utf8')]).toEqual(
    outcome === 'done' ? [4, 3, 'changed'] : [0, 2, 'kept'],
  );
});
