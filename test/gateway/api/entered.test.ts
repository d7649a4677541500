import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader, createSigningKey } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { type AuditAuthor, auditLogLines, enrolAuthor } from '../../../gateway/cluster/audit-log/index.ts';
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

async function transfer(name: string): Promise<number> {
  const response = await fetch(`${site.url('gateway-1')}/v1/coordination/members/transfer`, {
    method: 'POST',
    headers: {
      authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password),
      'content-type': 'application/json',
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

it('names the caller of a change of leader in the audit log', async () => {
  expect(await transfer('gateway-2')).toBe(200);
  expect(await acts()).toEqual([['gateway-1', 'gateway.transfer', { name: 'gateway-2', by: OPERATOR.username }]]);
});
