import { cpSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { readEndMark } from '../../../../core/base/wal/end-mark.ts';
import { nodeLogFs, openLog } from '../../../../core/base/wal/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { endOfFrames, payloadOf, scratchFolder } from './support.ts';

it('reports a damaged last record of a log that was never closed', async () => {
  const [directory, killed] = [await scratchFolder(), await scratchFolder()];
  const log = await openLog({ directory }, { clock });
  for (let index = 0; index < 5; index++) await log.append(payloadOf(index));
  await eventually(async () =>
    expect(await readEndMark(nodeLogFs, directory)).toMatchObject({ state: 'open', end: 5 }),
  );
  cpSync(directory, killed, { recursive: true, filter: (path) => !path.includes('/lock-') });
  await log.close();
  expect(await readEndMark(nodeLogFs, directory)).toMatchObject({ state: 'closed', end: 5 });

  const segment = join(killed, '00000000000000000000.log');
  truncateSync(segment, endOfFrames(readFileSync(segment)) - 1);
  const again = await openLog({ directory: killed }, { clock });
  expect(again.gaps).toEqual([{ fromPosition: 4, toPosition: 4, cause: 'damaged' }]);
  await again.close();
});
