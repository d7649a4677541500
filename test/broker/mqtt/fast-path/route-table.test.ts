import { describe, expect, it } from 'vitest';
import { RouteTable } from '../../../../broker/mqtt/fast-path/route-table.ts';
import type { CleanReceiver, MessageRouter } from '../../../../broker/mqtt/server/index.ts';

/** A fake message router that records its lookups. */
function fakeMessageRouter() {
  const asked: string[] = [];
  const messageRouter = {
    version: 0,
    recipientsOf: (topic: string) => {
      asked.push(topic);
      return { clean: [] as CleanReceiver[], hasPersistent: true };
    },
  };
  return { messageRouter, asked, routes: new RouteTable(messageRouter as unknown as MessageRouter, () => 0, 1_000) };
}

const bytesOf = (text: string): Uint8Array => Buffer.from(`..${text}..`);

describe('the routes', () => {
  it('are found by topic bytes at any offset', () => {
    const { routes } = fakeMessageRouter();
    const topics = Array.from({ length: 500 }, (_, index) => `mesh/v1/home/d${index}/ä`);
    for (const topic of topics) {
      const bytes = bytesOf(topic);
      expect(routes.find(bytes, 2, bytes.length - 2)).toBeUndefined();
      routes.add(topic);
    }
    for (const topic of topics) {
      const bytes = bytesOf(topic);
      expect(routes.find(bytes, 2, bytes.length - 2)?.topic).toBe(topic);
      expect(routes.find(bytes, 2, bytes.length - 3)).toBeUndefined();
    }
  });

  it('are refreshed only after a subscription changes', () => {
    const { routes, messageRouter, asked } = fakeMessageRouter();
    const route = routes.add('a/b');
    if (route === undefined) throw new Error('no route');
    routes.refresh(route);
    routes.refresh(route);
    expect(asked).toEqual(['a/b']);
    expect(route.hasPersistent).toBe(true);
    messageRouter.version += 1;
    routes.refresh(route);
    expect(asked).toEqual(['a/b', 'a/b']);
  });

  it('are bounded in number, and in how many share a hash', () => {
    const { routes } = fakeMessageRouter();
    let present = 0;
    for (let index = 0; index < 1_100; index++) {
      routes.add(`t/${index}`);
    }
    for (let index = 0; index < 1_100; index++) {
      const bytes = bytesOf(`t/${index}`);
      if (routes.find(bytes, 2, bytes.length - 2) !== undefined) present += 1;
    }
    expect(present).toBeGreaterThan(0);
    expect(present).toBeLessThanOrEqual(1_000);
    routes.clear();
    // Adding one topic repeatedly simulates hash collisions.
    const added = Array.from({ length: 10 }, () => routes.add('same'));
    expect(added.filter((route) => route !== undefined).length).toBe(8);
  });
});
