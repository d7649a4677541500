import { expect, it, onTestFinished } from 'vitest';
import { editAccounts } from '../../../../cli/offline/accounts/brokers.ts';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

const certify = (node: TestNode, command: string, days: number) =>
  node.cli(`device ${command} --certificate --out - --valid-days ${days}`);
/** The lines of a failing `status` that are about certificates. */
const warnings = (node: TestNode): Promise<string[]> =>
  node.cli('status').then(
    () => [],
    ({ message }: Error) => message.split('\n').filter((line) => line.includes('CERTIFICATE_EXPIRING')),
  );

it('reports the certificates that expire within 30 days as one problem, until they are replaced or revoked', async () => {
  const phone = await WebhookReceiver.start();
  onTestFinished(() => phone.stop());
  const { node, clock } = await startSite({ at: '2031-03-01T12:00Z' });
  await node.cli('alert contact add owner --webhook', phone.url);
  await node.cli('site set --notify owner');
  await node.cli('device add plain');
  expect(await node.cli('device list')).not.toContain('CERTIFICATE');
  await certify(node, 'add later', 32);
  await node.cli('status');

  for (const [at, name] of ['meter', 'pump', 'valve'].entries()) await certify(node, `add ${name}`, at + 1);
  await eventually(async () =>
    expect(await warnings(node)).toEqual([expect.stringMatching(/3 devices.*2031-03-02.*meter, pump, valve/)]),
  );
  expect(await node.cli('device list')).toMatch(
    /later .* 2031-04-02\nmeter .* 2031-03-02 \(expires soon\)\nplain .* -\n/,
  );
  expect(await node.cli('device show meter')).toContain('valid until 2031-03-02 (expires soon)');
  expect(await node.json('device show meter')).toMatchObject({
    certificateExpiresAt: expect.stringMatching(/^2031-03-02T/),
  });
  await clock.advance(4 * 60_000, { stepMs: 5_000 });
  await eventually(() => expect(phone.requests).toHaveLength(1));
  expect(String(phone.requests[0]?.body)).toContain('client certificates of 3 devices');

  await clock.advance(3 * DAY_MS, { stepMs: 6 * HOUR_MS });
  await eventually(async () =>
    expect(await warnings(node)).toEqual([expect.stringMatching(/4 devices.*first expired/)]),
  );
  // The contact hears that it got worse, and never that it is resolved.
  await clock.advance(3 * DAY_MS, { stepMs: 6 * HOUR_MS });
  const messages = (): string[] =>
    phone.requests.flatMap(({ body }) => /[^"]*client certificate[^"]*/.exec(String(body)) ?? []);
  await eventually(() => expect(messages().at(-1)).toMatch(/4 devices.*first expired.*3 can no longer log in/));
  expect(messages().join()).not.toContain('Resolved: The client');
  expect(await node.cli('device list')).toMatch(/meter .* 2031-03-02 \(expired\)/);

  await certify(node, 'rotate later', 365);
  await node.cli('device rotate meter');
  await node.cli('device remove pump --yes');
  await eventually(async () => expect(await warnings(node)).toEqual([expect.stringMatching(/certificate of valve/)]));
  await node.cli('device lock-out valve');
  await eventually(() => node.cli('status'));
});

it('finds the expiry of a certificate from release 0.6.0 in the audit log, and reports it once for two nodes [full]', async () => {
  const { node } = await startSite({ nodes: 2, at: '2031-03-01T12:00Z' });
  await certify(node, 'add meter', 400);
  const certificateExpiry = await editAccounts(
    node.dataDir,
    async ({ directory }) => directory.records.get('meter')?.certificateExpiry,
  );
  await certify(node, 'rotate meter', 5);
  // That release carries the field of the previous certificate forward.
  await editAccounts(node.dataDir, (admin) =>
    admin.write('meter', { role: 'device', isRemoved: false, certificateExpiry }),
  );
  await eventually(async () => expect(await node.cli('device show meter')).toContain('valid until 2031-03-06'));
  await eventually(async () => expect(await warnings(node)).toEqual([expect.stringContaining('2031-03-06')]));
});
