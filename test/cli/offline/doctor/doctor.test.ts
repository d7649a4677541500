import { expect, it } from 'vitest';
import { doctorText } from '../../../../cli/offline/doctor/doctor.ts';

it("ends a failed path's remedy with its page of the manual", () => {
  const path = { broker: 'b', gateway: 'g', ok: false, hop: 'store', code: 'ENCRYPTION_KEY_WRONG', tookMs: 1 } as const;
  expect(doctorText([path], true, false)).toMatch(/key file; see docs\/encryption\.md\.$/);
});
