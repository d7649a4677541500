import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { StateReceiver } from '../../../../gateway/features/hub/state.ts';
import { TestHub } from './directory-fixture.ts';

it("hears a reinstalled site while the hub's store hangs", async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const store = storeTargetSchema.parse({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  const { clock, state, nodes } = new TestHub();
  const site = { clock, config: { store }, state: { shared: { state, write: state.write.bind(state) } } };
  const receiver = new StateReceiver(site as never, { receiver() {} } as never);
  const heard = receiver.onContact({
    site: 'shop',
    node: 'a',
    id: '',
    quota: {},
    branch: { id: '2', installation: '2', others: [[0, 1]] },
  });
  await once(server, 'request');
  clock.advance(5_000);
  await heard;
  expect(nodes.of('shop')).toHaveLength(1);
});
