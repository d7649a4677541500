import { expect, it } from 'vitest';
import { findingsOf } from '../../../../cli/offline/status/findings.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { clusterStatus } from '../../../support/cluster-status.ts';

it("lists lost history above a device's fault", () => {
  const gateway = {
    ...clusterStatus(),
    id: 'g1',
    problems: [{ code: 'POLL_FAILED', reason: 'No response.' }],
  } as GatewayStatus;
  expect(findingsOf({ brokers: [], gateways: [gateway], storeProblems: ['A file is damaged.'] })).toEqual([
    'A file is damaged.',
    'No response. (POLL_FAILED, on g1)',
  ]);
});
