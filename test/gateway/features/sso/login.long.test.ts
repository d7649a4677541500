import { expect, it, onTestFinished } from 'vitest';
import { CLIENT, startProvider } from '../../../dashboards/support/oidc-provider.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestCommand } from '../../../support/in-process/index.ts';

const email = 'owner@farm.example';

/** Follows the redirects of a login as a new browser would, and resolves with the last response's text. */
async function logIn(origin: string, subject: string): Promise<string> {
  const cookies = new Map<string | undefined, string | undefined>();
  for (let url = new URL('/login/sso', origin); ; ) {
    if (url.pathname.startsWith('/interaction/')) url.search = subject;
    const response = await fetch(url, { redirect: 'manual', headers: { cookie: [...cookies.values()].join('; ') } });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split('=')[0], cookie.split(';')[0]);
    const location = response.headers.get('location');
    if (location === null) return response.text();
    url = new URL(location, url);
  }
}

it('gives the role of an e-mail address only to the person for whom the provider verified it', async () => {
  const { node } = await startSite();
  const { origin } = new URL(node.endpoints.console);
  const people = {
    owner: { email, email_verified: true },
    unverified: { email, email_verified: false },
    unstated: { email },
  };
  const provider = await startProvider(`${origin}/login/sso/callback`, people);
  onTestFinished(provider.stop);
  await node.cli('site set --public-url', origin);
  const set = `sso set ${provider.issuer} --client-id ${CLIENT.client_id} --client-secret-stdin --groups-claim email --data`;
  await eventually(async () => expect(await node.cli('sso show')).toContain(origin));
  const { code, stderr } = await new TestCommand([...set.split(' '), node.dataDir], CLIENT.client_secret).ended;
  expect(code, stderr).toBe(0);
  await node.cli('sso allow --role operator', email);
  const users = async () => (await node.cli('user list')).match(/\S+@sso +\w+/g)?.map((row) => row.split(/ +/));

  await logIn(origin, 'owner');
  for (const subject of ['unverified', 'unstated'])
    expect(await logIn(origin, subject)).toContain(`has not verified ${email}`);
  expect(await users()).toEqual([['owner@sso', 'operator']]);

  people.owner.email_verified = false;
  expect(await logIn(origin, 'owner')).toContain('has not verified');
  await eventually(async () => expect(await users()).toBeUndefined());
});
