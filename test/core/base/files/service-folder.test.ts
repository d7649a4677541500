import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { dataOption } from '../../../../cli/arguments/common-options.ts';
import { pasteableCommand } from '../../../../core/base/command/pasteable-command.ts';
import { makePrivateDirectory, writeFileAtomic } from '../../../../core/base/files/index.ts';

test.runIf(process.getuid?.() === 0)("sudo uses the service's folder, and keeps its owner (needs root)", async () => {
  const root = mkdtempSync(join(tmpdir(), 'lattice-service-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const data = join(root, 'data');
  mkdirSync(data);
  chownSync(data, 4321, 4321);
  vi.stubEnv('LATTICE_SERVICE_DATA', data);
  expect(dataOption().defaultValue).toBe(data);
  expect(pasteableCommand(data)('status')).toBe('sudo lattice status');

  for (const [folder, uid] of Object.entries({ [data]: 4321, [`${data}.old`]: 0 })) {
    await makePrivateDirectory(join(folder, 'a/b'));
    await writeFileAtomic(join(folder, 'a/b/file'), '');
    expect(['a', 'a/b', 'a/b/file'].map((path) => statSync(join(folder, path)).uid)).toEqual([uid, uid, uid]);
  }
});
