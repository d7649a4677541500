import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { saveCounts } from '../../core/site/local-mesh/index.ts';
import { ENTRY, lattice } from '../support/mesh.ts';

describe('the command line', () => {
  it.each([
    [['up', '--brokers', '99'], '1 to 8'],
    [['sim', '--speed', 'fast'], '0.01 to 500'],
    [['status', '--nonsense'], '--nonsense'],
    [['pub', 'topic'], 'message'],
  ])('%s exits with 2 and says why', async (args, reason) => {
    const { code, stderr } = await lattice(...args);
    expect(stderr).toContain(reason);
    expect(code).toBe(2);
  });

  it('shows the units and defaults of the options of sim', async () => {
    const { code, stdout } = await lattice('sim', '--help');
    expect(code).toBe(0);
    const options = stdout.slice(stdout.indexOf('Options:'), stdout.indexOf('Stops on'));
    const texts = options.split(/\n {2}(?=-)/).slice(1);
    expect(texts.length).toBeGreaterThan(10);
    for (const text of texts) expect(text).toMatch(/default|-h, --help|--json|--dry-run/);
  });

  it.each(['--help', 'sim --dry-run --duration-s 100000'])('exits quietly on EPIPE: %s', async (args) => {
    const command = `"${process.execPath}" "${ENTRY}" ${args} | (exec 0<&-; sleep 1); echo "\${PIPESTATUS[0]}"`;
    const { stdout, stderr } = await promisify(execFile)('bash', ['-c', command]);
    expect({ stdout, stderr }).toEqual({ stdout: '0\n', stderr: '' });
  });

  it("exits with 4 when the gateway count differs from the data folder's, and names the fix", async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-up-'));
    await saveCounts(directory, { brokers: 2, gateways: 5 });
    const { code, stderr } = await lattice('up', '--data', directory, '--gateways', '3');
    expect(stderr).toMatch(/^REFUSED_FOR_SAFETY: .*--gateways 5.*--force-layout/);
    expect(code).toBe(4);
    rmSync(directory, { recursive: true });
  });
});
