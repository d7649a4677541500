import { expect, it } from 'vitest';
import type { Launch } from './drivers/driver.ts';
import { firefox } from './drivers/firefox.ts';
import { webkit } from './drivers/webkit.ts';
import type { Owner } from './owner.ts';
import { describeJourney, firstAlarm, JOURNEY_TIMEOUT_MS } from './steps.ts';

const SERIES = 'device=walk-in-freezer&metric=temperature';
const LOADED = /^(?!.*(Loading|This page failed|not found)).*\S/s;

/** Opens every page to which another links, so that a new page is covered without being listed. */
async function openLinkedPages(owner: Owner, origin: string): Promise<string[]> {
  const paths = new Set(['/', `/explore?${SERIES}`]);
  for (const path of paths) {
    await owner.driver.open(origin + path);
    await owner.read(/1 alert firing/, '#state');
    await owner.sees(`page${path}`, LOADED, 'main');
    for (const href of await owner.run(() => [...document.links].map((link) => link.href)))
      if (href.startsWith(origin) && !/\/(api|login)\b/.test(href)) paths.add(new URL(href).pathname);
  }
  return [...paths];
}

/** Posts to the gateway's API from the page, as the logged-in user, to create test data without going through the console's forms. */
function post(owner: Owner, path: string, body: object) {
  const call = (url: string, json: string) => {
    const request = new XMLHttpRequest();
    request.open('GET', '/api/session', false);
    request.send();
    const { csrfToken } = JSON.parse(request.responseText);
    request.open('POST', url, false);
    request.setRequestHeader('x-csrf-token', csrfToken);
    request.setRequestHeader('content-type', 'application/json');
    request.send(json);
    if (request.status >= 300) throw new Error(request.responseText);
    return JSON.parse(request.responseText);
  };
  return owner.run(call, `/api/gateway${path}`, JSON.stringify(body));
}

async function useConsole(launch: Launch): Promise<void> {
  const { owner, origin } = await firstAlarm(launch);
  const { driver } = owner;
  const { id } = await post(owner, '/boards', { name: 'Hall', item: { kind: 'tile', device: 'walk-in-freezer' } });
  expect(await openLinkedPages(owner, origin)).toEqual(
    expect.arrayContaining([
      '/settings',
      '/topics',
      '/cluster/audit-log',
      '/devices/walk-in-freezer',
      '/devices/walk-in-freezer/diagnostics',
      '/devices/-/new',
    ]),
  );

  const { secret } = await post(owner, `/boards/${id}/links`, { name: 'Tablet' });
  const invitation = await post(owner, '/invitations', { username: 'ann', role: 'reader' });
  for (const [name, path, text] of [
    ['record', `/record?${SERIES}`, /Walk-in freezer/],
    ['invitation', invitation.path, /password/i],
    ['login', '/login', /Username/],
    ['wall', `/wall#${secret}`, /4\.5\s*°C/],
  ]) {
    await driver.open(origin + path);
    await owner.sees(`page-${name}`, text);
  }

  // Proves that the driver would have noticed an error.
  await owner.run(() => reportError(new Error('planted')));
  await expect.poll(() => driver.errors()).toHaveLength(1);
}

const TITLE = 'hears of a warm freezer, and opens every page without a script error';
describeJourney('Firefox', ['firefox-esr'], () => it(TITLE, () => useConsole(firefox), JOURNEY_TIMEOUT_MS));
describeJourney('WebKit', ['WebKitWebDriver', 'Xvfb'], () => it(TITLE, () => useConsole(webkit), JOURNEY_TIMEOUT_MS));
