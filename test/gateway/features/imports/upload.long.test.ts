import { expect, it, vi } from 'vitest';
import { importUpload, type Upload } from '../../../../gateway/features/imports/upload.ts';

const CSV = 'time,temperature\n2026-01-01T00:00:00Z,4\n';
const { signal } = new AbortController();
const upload = (name: string, text: string): Upload => ({
  name,
  contentBase64: btoa(text),
  options: {},
  dryRun: false,
  timeZone: 'UTC',
  known: { site: 'home', edits: [], renamed: [['old', 'cellar']], log: undefined },
});

it("stores under a renamed device's present name, and reports rejected lines", async () => {
  const write = vi.fn(async () => 'too old');
  const result = await importUpload(upload('old.csv', CSV), write, signal);
  expect(write.mock.calls).toEqual([['reading,device=cellar,site=home temperature=4 1767225600000000000']]);
  expect(result).toMatchObject({ series: [{ device: 'cellar', count: 1 }], isPartial: true });
  expect(result.notes[0]).toContain('too old');
});

it('takes only readings from an export', async () => {
  const write = vi.fn(async () => undefined);
  const text =
    '# DDL\nCREATE DATABASE x\n# DML\n# CONTEXT-DATABASE: x\nair,device=a temperature=4 1767225600000000000\n';
  await importUpload(upload('x.lp', text), write, signal);
  expect(write.mock.calls).toEqual([[expect.stringMatching(/^reading,device=\S+,site=home \S+=4 \d+$/)]]);
});

it('ends when it is aborted while the store hangs', async () => {
  const stop = new AbortController();
  const write = () => new Promise<undefined>(() => stop.abort());
  await expect(importUpload(upload('a.csv', CSV), write, stop.signal)).rejects.toThrow('not read to its end');
});
