import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ENTRY } from '../support/mesh.ts';

const SCRIPT = '/usr/bin/script';

it.skipIf(!existsSync(SCRIPT))('escapes the output of the command line on a real terminal', async () => {
  const env = {
    ...process.env,
    NODE: process.execPath,
    ENTRY,
    WORD: 'x\x1b[2J\u009b\u202e',
  };
  const { stdout } = await promisify(execFile)(SCRIPT, ['-qc', '"$NODE" "$ENTRY" "$WORD"; true', '/dev/null'], {
    env,
  });
  expect(stdout).toContain('x\\u001b[2J\\u009b\\u202e');
  expect(stdout).not.toContain('\x1b');
});
