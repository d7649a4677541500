import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newKeyPair } from '../../../core/base/encryption/index.ts';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { saveState, withSavedInputs } from '../../../firmware-shim/setup/state.ts';

it("gives the site's commands only to the owner of the data folder", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-setup-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const [file, warn] = [shimConfigSchema.parse({ dataDir }), vi.fn()];
  const overrides = [{ section: 'commands', name: 'tank', value: { run: 'true' } }];
  await saveState(file, { keys: newKeyPair(), overrides, changes: [] });
  expect(Object.keys(withSavedInputs(file, warn).commands)).toEqual(['tank']);
  const other = process.getuid() + 1;
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(other);
  onTestFinished(() => getuid.mockRestore());
  expect(withSavedInputs(file, warn).commands).toEqual({});
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('sudo -u lattice'));
});
