import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const REPORT = `data:text/javascript,import net from 'node:net';
  process.on('exit', () => console.error('attempt', net.getDefaultAutoSelectFamilyAttemptTimeout()))`;

it.each([
  ['lattice.ts', [], 2_500],
  ['firmware-shim/standalone.ts', [], 2_500],
  ['firmware-shim/standalone.ts', ['--network-family-autoselection-attempt-timeout=6000'], 6_000],
])('%s %j waits %i ms for each address of a host', (entry, flags, timeoutMs) => {
  const args = [...flags, '--import', REPORT, join(import.meta.dirname, '../../..', entry)];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' }).stderr).toContain(`attempt ${timeoutMs}\n`);
});
