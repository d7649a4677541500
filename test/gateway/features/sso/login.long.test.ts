import { expect, it, onTestFinished } from 'vitest';
import { CLIENT, startProvider } from '../../../dashboards/support/oidc-provider.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestCommand } from '../../../support/in-process/index.ts';

const email = 'owner@farm.example';

/** Follows the redirects of a login as a new browser would, and resolves with the last response's text. */
async function logIn(origin: string, subject: string): Promise<string> {
  const cookies = new Map<string | undefined, string | undefined>();
  for (let url = new URL('/login/sso', origin); ;) {
    if (url.pathname.startsWith('/interaction/')) url.search = subject;
    const response = await fetch(url, { redirect: 'manual', headers: { cookie: [...cookies.values()].join('; ') } });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split('=')[0], cookie.split(';')[0]);
    const location = response.headers.get('location');
    if (location === null) return response.text();
    url = new URL(location, url);
  }
}

async function startWith(people: Record<string, object>, quirks?: Parameters<typeof startProvider>[2]) {
  const { node } = await startSite();
  const { origin } = new URL(node.endpoints.console);
  const provider = await startProvider(`${origin}/login/sso/callback`, people, quirks);
  onTestFinished(provider.stop);
  await node.cli('site set --public-url', origin);
  await eventually(async () => expect(await node.cli('sso show')).toContain(origin));
  async function set(claim: string, secret = CLIENT.client_secret): Promise<void> {
    const line = `sso set ${provider.issuer} --client-id ${CLIENT.client_id} --client-secret-stdin --groups-claim ${claim} --data`;
    const { code, stderr } = await new TestCommand([...line.split(' '), node.dataDir], secret).ended;
    expect(code, stderr).toBe(0);
  }
  await set('groups');
  await node.cli('sso allow growers --role staff');
  const users = async () => (await node.cli('user list')).match(/\S+@sso +\w+/g)?.map((row) => row.split(/ +/));
  return { node, origin, set, users };
}

it("logs in with client_secret_basic, and shows only the operator the provider's words for a wrong secret", async () => {
  const { node, origin, set, users } = await startWith(
    { ann: { groups: ['growers'] } },
    { method: 'client_secret_basic' },
  );
  await logIn(origin, 'ann');
  expect(await users()).toEqual([['ann@sso', 'staff']]);

  await set('groups', 'a-wrong-secret');
  expect(JSON.parse(await logIn(origin, 'ann')).message).toMatch(/failed: invalid_client\.$/);
  expect(await node.cli('sso show')).toMatch(
    /invalid_client.*must use client_secret_basic.*client authentication failed/,
  );
});

it("takes Keycloak's paths from a client without the groups scope, and lists the groups received", async () => {
  const people = { ann: { groups: ['/growers'] }, bob: { groups: ['/other/growers', '/growers/guests'] } };
  const { node, origin, users } = await startWith(people, { scope: 'openid profile email' });
  await logIn(origin, 'ann');
  expect(await logIn(origin, 'bob')).toContain('None of your groups');
  await node.cli('sso allow visitors');
  expect(await users()).toEqual([['ann@sso', 'staff']]);
  const shown = await node.cli('sso show');
  expect(shown).toMatch(/bob\n +Refused.*\n +Groups received: \/other\/growers, \/growers\/guests/);
  expect(shown).toContain('Logged in as ann@sso (staff)');

  await node.cli('sso disallow growers');
  expect(JSON.parse(await node.cli('sso show --json')).pathGroups).toEqual(['visitors']);
  await eventually(async () => expect(await users()).toBeUndefined());
});

it('gives up if the provider refuses the other scopes too', async () => {
  const { node, origin } = await startWith({}, { scope: 'openid' });
  expect(await logIn(origin, 'ann')).toContain('invalid_scope');
  expect(await node.cli('sso show')).toContain('requested scope is not allowed');
});

it('says that Entra ID had too many groups to send', async () => {
  const ann = { _claim_names: { groups: 'src1' }, _claim_sources: { src1: { endpoint: 'https://graph.invalid' } } };
  const { node, origin, users } = await startWith({ ann }, { hasFullIdToken: true });
  expect(await logIn(origin, 'ann')).toContain('too many groups');
  expect(await node.cli('sso show')).toMatch(/ann\n.*too many groups/);
  expect(await users()).toBeUndefined();
});

it('gives the role of an e-mail address only to the person for whom the provider verified it', async () => {
  const people = {
    owner: { email, email_verified: true },
    unverified: { email, email_verified: false },
    unstated: { email },
    slashed: { email: `/${email}`, email_verified: true },
  };
  const { node, origin, set, users } = await startWith(people);
  await set('email');
  await node.cli('sso allow --role operator', email);

  expect(await logIn(origin, 'slashed')).toContain('None of your groups');
  await logIn(origin, 'owner');
  for (const subject of ['unverified', 'unstated'])
    expect(await logIn(origin, subject)).toContain(`has not verified ${email}`);
  expect(await users()).toEqual([['owner@sso', 'operator']]);

  people.owner.email_verified = false;
  expect(await logIn(origin, 'owner')).toContain('has not verified');
  await eventually(async () => expect(await users()).toBeUndefined());
});
