import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bundleShim } from '../../firmware-shim/flash/shim-bundle.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-once-'));
const at = (name: string) => join(folder, name);
beforeAll(async () => writeFileSync(at('shim.mjs'), await bundleShim()));
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a script as the service does: in the root folder, with no Node.js on the PATH. */
function once(script: string, cwd = '/') {
  writeFileSync(at('script'), script, { mode: 0o755 });
  const config = { dataDir: at('data'), sysfsRoot: folder, commands: { tank: { run: at('script') } } };
  writeFileSync(at('shim.yaml'), JSON.stringify(config));
  const args = [at('shim.mjs'), '--once', '--config', at('shim.yaml')];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    env: { PATH: folder },
    encoding: 'utf8',
  });
  return { status, stderr, reading: JSON.parse(stdout) };
}

it("runs a script with the shim's Node.js, and stores nothing", () => {
  const result = once('#!/usr/bin/env node\nconsole.log("level=42")');
  expect(result).toMatchObject({ status: 0, stderr: '', reading: { level: 42, tank_status: 'ok' } });
  expect(existsSync(at('data'))).toBe(false);
});

it("prints a failing script's error output", () => {
  const stderr = 'tank: no bus\ntank: The command ended with exit code 3.\n';
  expect(once('#!/bin/sh\necho no bus >&2; exit 3')).toMatchObject({ status: 1, stderr });
});

it('gives a script a temporary folder instead of the root, where lgpio could not create its pipe', () => {
  const script = '#!/bin/sh\necho "{\\"folder\\":\\"$PWD\\"}"';
  const given = once(script).reading.folder;
  expect(given).toMatch(/\/lattice-command-/);
  expect(existsSync(given)).toBe(false);
  expect(once(script, folder).reading.folder).toBe(folder);
});
