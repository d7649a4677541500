import { connectAsync } from 'mqtt';
import { expect, it } from 'vitest';
import { startSite } from '../../../support/in-process/index.ts';

const [ACCEPTED, THROTTLED, WRONG] = [0, 3, 4];

it("throttles WebSocket logins by the client's address behind a trusted proxy, and by the socket's otherwise", async () => {
  const { node, clock } = await startSite();
  let attempts = 0;
  const login = (forwardedFor: string, username: string, password = `wrong ${attempts++}`): Promise<unknown> =>
    connectAsync(`ws://127.0.0.1:${node.endpoints.brokers[0]?.wsPort}`, {
      username,
      password,
      reconnectPeriod: 0,
      wsOptions: { headers: { 'x-forwarded-for': forwardedFor } },
    }).then(
      (client) => client.endAsync().then(() => ACCEPTED),
      ({ code }) => code,
    );
  /** The outcomes of the eleventh guess, and of the right password from the guesser and from another address. */
  const afterGuessing = async (guesser: () => string): Promise<unknown[]> => {
    await clock.advance(31_000);
    const { username, password } = node.endpoints.reader!;
    for (let guess = 0; guess < 10; guess++) expect(await login(guesser(), username)).toBe(WRONG);
    return [
      await login(guesser(), username),
      await login(guesser(), username, password),
      await login('192.0.2.2', username, password),
    ];
  };
  const varying = (): string => `198.51.100.${attempts}`;

  await node.cli('site set --trusted-proxy 127.0.0.1');
  // A client's own header comes before the address that the proxy appends.
  expect(await afterGuessing(() => `${varying()}, 192.0.2.1`)).toEqual([THROTTLED, THROTTLED, ACCEPTED]);
  await node.interrupt();
  await node.up();
  expect(await afterGuessing(() => '192.0.2.1')).toEqual([THROTTLED, THROTTLED, ACCEPTED]);

  await node.cli('site set --trusted-proxy 192.0.2.200');
  expect(await afterGuessing(varying)).toEqual([THROTTLED, THROTTLED, THROTTLED]);
});
