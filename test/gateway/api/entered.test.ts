import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader, createSigningKey } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import {
  type AuditAuthor,
  auditedTransaction,
  auditLogLines,
  enrolAuthor,
} from '../../../gateway/cluster/audit-log/index.ts';
import { HttpSite, OPERATOR, SITE_KEY } from '../cluster/coordination/http-cluster.ts';

let site: HttpSite;
beforeAll(async () => {
  site = await HttpSite.start(3, undefined, async ({ name }) => {
    // No audit author is enrolled and the audit log does not exist yet, as just after a site's first start.
    const enrol = () =>
      enrolAuthor({ group: site.raft.member(name).coordinator, clock: systemClock }, SITE_KEY, author);
    const author: AuditAuthor = { name, key: createSigningKey(), enrol };
    return { author };
  });
});
afterAll(() => site?.stop());

async function transfer(name: string, headers: Record<string, string> = {}): Promise<number> {
  const response = await fetch(`${site.url('gateway-1')}/v1/coordination/members/transfer`, {
    method: 'POST',
    headers: {
      authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password),
      'content-type': 'application/json',
      ...headers,
    },
    body: JSON.stringify({ name }),
  });
  return response.status;
}

async function acts(): Promise<unknown[]> {
  const entries: unknown[] = [];
  for await (const line of auditLogLines(site.raft.member('gateway-1').coordinator)) {
    const { author, act, details } = JSON.parse(line);
    if (author !== 'site') entries.push([author, act, details]);
  }
  return entries;
}

it('the gateway audits an API operation unless the caller already has', async () => {
  expect(await transfer('gateway-2')).toBe(200);
  const byGateway = ['gateway-1', 'gateway.members', { lead: 'gateway-2', by: OPERATOR.username }];
  expect(await acts()).toEqual([byGateway]);
  const author = { name: OPERATOR.username, key: createSigningKey() };
  await enrolAuthor({ group: site.raft.member('gateway-1').coordinator, clock: systemClock }, SITE_KEY, author);
  const act = { act: 'gateway.transfer', details: { name: 'gateway-3' } };
  const own = await auditedTransaction(
    { group: site.raft.member('gateway-1').coordinator, clock: systemClock, author },
    act,
  );
  const entry = own.succeeded ? String(own.entry.sequence) : '';
  expect(await transfer('gateway-3', { 'lattice-entry': entry })).toBe(200);
  expect(await acts()).toEqual([byGateway, [OPERATOR.username, 'gateway.transfer', { name: 'gateway-3' }]]);
  // The header names the audit entry of a different operation, so the gateway must write an entry of its own.
  expect(await transfer('gateway-2', { 'lattice-entry': entry })).toBe(200);
  expect(await acts()).toHaveLength(3);
});
