import { freePort } from '../../support/free-port.ts';
import { startEmbedded, type TestServer } from '../servers.ts';

export interface TestGroup {
  urls: string[];
  servers: TestServer[];
  stop(): Promise<void>;
}

/** Starts a group of embedded stores in this process. */
export async function startGroup(
  stores: number,
  { copies = 2, placedBy = 'device', limits = {} }: { copies?: number; placedBy?: string; limits?: object } = {},
  overrides: object = {},
): Promise<TestGroup> {
  const members: { name: string; url: string }[] = [];
  for (let at = 1; at <= stores; at++) members.push({ name: `s${at}`, url: `http://127.0.0.1:${await freePort()}` });
  const servers = await Promise.all(
    members.map(({ name, url }) => {
      const listen = { port: Number(new URL(url).port) };
      return startEmbedded({ ...overrides, listen, limits, group: { name, members, copies, placedBy } });
    }),
  );
  return {
    urls: members.map(({ url }) => url),
    servers,
    stop: async () => {
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}
