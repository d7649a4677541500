import { expect, it } from 'vitest';
import { Connections } from '../../../../broker/mqtt/server/connection.ts';
import { AedesPersistence } from '../../../../broker/mqtt/server/persistence.ts';
import { openStore } from '../../support/store.ts';

/* Clients reach the other cases in test/broker/sessions.test.ts and test/broker/delivery.test.ts. */

it('hides stored wills from Aedes, and keeps them when Aedes deletes one', async () => {
  const store = await openStore();
  const will = { topic: 'gone', qos: 1, retain: false } as const;
  await store.commit({ kind: 'will', clientId: 'c', brokerId: 'b1', will, payload: Buffer.from('offline') });
  const persistence = new AedesPersistence(store, new Connections());
  expect(await persistence.streamWill().toArray()).toEqual([]);
  await persistence.delWill();
  expect(store.state.wills.has('c')).toBe(true);
});

it('rejects a QoS 2 message of a closed connection, and journals nothing for an unknown packet id', async () => {
  const store = await openStore();
  await store.commit({ kind: 'session', clientId: 'c', username: 'c' });
  const { position } = store.state;
  const persistence = new AedesPersistence(store, new Connections());
  const [client, packet] = [{ id: 'c' }, { messageId: 1 }];
  await expect(persistence.incomingStorePacket(client)).rejects.toMatchObject({ code: 'UNREACHABLE' });
  await expect(persistence.incomingGetPacket(client, packet)).rejects.toThrow('No such packet.');
  await persistence.incomingDelPacket(client, packet);
  await persistence.outgoingUpdate(client, packet);
  expect(store.state.position).toBe(position);
});
