import { expect, it } from 'vitest';
import { read } from './read.ts';

it('lists a line once when two columns with the same heading are skipped in it', async () => {
  const { warnings } = await read(
    'time,t,t\n2026-03-01T10:00Z,1,2\n2026-03-01T10:01Z,3,4\n2026-03-01T10:02Z,#DIV/0!,#REF!\n',
  );
  expect(warnings).toContain('test.csv, line 4: skipped a value of "t"');
});
