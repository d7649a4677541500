import { afterEach, beforeEach, expect, it } from 'vitest';
import { jobsTable } from '../../../cli/commands/jobs/jobs.ts';
import { Authenticator, basicAuthHeader, hashPassword } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type JobRecord, jobsViewSchema } from '../../../core/protocol/index.ts';
import { createApi } from '../../../gateway/api/index.ts';
import { jobsView } from '../../../gateway/jobs/scheduler/index.ts';
import { loneConsensus } from '../../support/lone-consensus.ts';

const START_MS = Date.UTC(2030, 0, 1, 3);
const run = { startedAtMs: START_MS, gateway: 'g2', fencingToken: 4 };
const records = new Map<string, JobRecord>([
  [
    'rollups',
    {
      schedule: '* * * * *',
      nextDueMs: START_MS + 60_000,
      last: { ...run, durationMs: 1_200, outcome: 'failed', detail: 'no store' },
    },
  ],
  // A job that has since been disabled.
  ['store-usage', { schedule: '0 * * * *', nextDueMs: START_MS }],
]);
const jobs = [
  { name: 'rollups', schedule: '* * * * *' },
  { name: 'ledger-verify', schedule: '0 3 * * *' },
];

let api: ReturnType<typeof createApi>;
let begun: string[];
beforeEach(async () => {
  begun = [];
  const passwordHash = await hashPassword('right');
  const accounts = (['operator', 'reader'] as const).map((role) => ({ username: role, passwordHash, role }));
  api = createApi({
    authenticator: new Authenticator({ accounts, siteKey: 'a site key of some length', clock: new VirtualClock() }),
    status: () => Promise.reject(new Error('not asked')),
    health: () => ({ id: 'g', brokerUp: true, storeUp: true }),
    devices: () => [],
    device: () => undefined,
    agreement: loneConsensus(),
    clock: new VirtualClock(),
    jobs: {
      view: async () => jobsView(jobs, records, 'g1'),
      runNow(name) {
        if (name !== 'rollups') throw new LatticeError('JOBS_ELSEWHERE', 'g does not lead its site.');
        begun.push(name);
        return { startedAtMs: START_MS };
      },
    },
  });
});
afterEach(() => api.close());

const as = (username: string) => ({ authorization: basicAuthHeader(username, 'right') });
const runNow = (name: string, username = 'operator') =>
  api.inject({ method: 'POST', url: `/jobs/${name}/run`, headers: as(username), payload: {} });

it('lists every enabled job for readers, and the CLI shows it', async () => {
  const view = jobsViewSchema.parse((await api.inject({ url: '/jobs', headers: as('reader') })).json());
  expect(view).toMatchObject({ leader: 'g1', jobs: [{ name: 'ledger-verify' }, { name: 'rollups', last: run }] });
  const [, verify, rollups] = jobsTable(view).split('\n');
  expect(verify).toMatch(/^ledger-verify +0 3 \* \* \* +- +- +- +- +- +g1$/);
  expect(rollups).toMatch(/2030-01-01T03:00:00 +g2 +1\.2 s +failed +2030-01-01T03:01:00 +g1 +no store$/);
  expect((await api.inject({ url: '/jobs' })).statusCode).toBe(401);
});

it('runs a job for operators only, and reports when another gateway leads', async () => {
  expect((await runNow('rollups', 'reader')).statusCode).toBe(403);
  const answer = await runNow('rollups');
  expect([answer.statusCode, answer.json()]).toEqual([202, { startedAtMs: START_MS }]);
  const elsewhere = await runNow('ledger-verify');
  expect([elsewhere.statusCode, elsewhere.json().code]).toEqual([409, 'JOBS_ELSEWHERE']);
  expect(begun).toEqual(['rollups']);
});
