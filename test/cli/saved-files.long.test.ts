import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lattice } from '../support/mesh.ts';

/* Commands that read NDJSON that Lattice wrote, after a shell or an editor has saved it. */

async function saved(content: string | Buffer): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-saved-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'saved.ndjson'), content);
  return join(folder, 'saved.ndjson');
}

/** As `>` of Windows PowerShell writes it, with a blank line at the end. */
const redirected = (line: object): Buffer => Buffer.from(`\ufeff${JSON.stringify(line)}\r\n \r\n`, 'utf16le');

describe('audit list --file', () => {
  const entry = { sequence: 1, atMs: 0, author: 'jürgen', act: 'user.add', details: {} };

  it('reads UTF-16 with CRLF', async () => {
    const { stdout } = await lattice('audit', 'list', '--file', await saved(redirected(entry)));
    expect(stdout).toMatch(/1970-01-01T00:00:00.000Z +jürgen +user.add/);
  });

  it.each(['// a note', 'null', JSON.stringify({ ...entry, atMs: 1e300 }), JSON.stringify({ ...entry, author: null })])(
    'names the line of %s',
    async (line) => {
      const file = await saved(`${JSON.stringify(entry)}\n${line}\n`);
      const { code, stderr } = await lattice('audit', 'list', '--file', file);
      expect(stderr).toContain(`${file}, line 2: not an audit entry`);
      expect(code).not.toBe(0);
    },
  );
});

describe('sim score', () => {
  const fault = { type: 'fault', site: 'home', device: 'a', kind: 'spike', fromMs: 1, toMs: 2 };

  it('reads UTF-16 with CRLF', async () => {
    const { stdout } = await lattice('sim', 'score', await saved(redirected(fault)), await saved(''), '--json');
    expect(stdout).toContain('"faults":1');
  });

  it('names an invalid field in words', async () => {
    const file = await saved(JSON.stringify({ ...fault, toMs: 'n/a' }));
    expect((await lattice('sim', 'score', file, file)).stderr).toMatch(/line 1: toMs: Invalid input: expected number/);
  });
});
