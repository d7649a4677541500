import { expect, it } from 'vitest';
import { sightingOf } from '../../../../gateway/features/problems/wording.ts';

const NAMES = {
  nodeOf: () => 'node-2',
  labelOf: (device: string) => (device === 'meter1' ? 'Barn $& meter' : undefined),
};

it.each([
  [
    'POLL_FAILED',
    'meter1: http://ann:secret@meter/x did not respond',
    'meter1',
    'Barn $& meter: (URL) did not respond.',
  ],
  ['FUTURE', 'gateway-2 is tired; run `lattice rest`. Or add --nap. It recovers.', '', 'node-2 is tired. It recovers.'],
  ['JOB_FAILING', 'A job failed: DISK_FAILED', '', 'A job failed: A disk write or fsync failed.'],
  [
    'JOB_FAILING',
    'The job repair has failed 3 times in a row: EIO.',
    '',
    expect.stringMatching(/^Routine.*console\.$/),
  ],
  ['STATE_DAMAGED', '/var/lib/x was damaged.', 'node-2', expect.stringMatching(/^A file on node-2/)],
])('words %s for the owner', (code, reason, subject, text) => {
  expect(sightingOf({ code, reason, part: 'gateway-2' }, NAMES)).toMatchObject({ key: `${code}/${subject}`, text });
});
