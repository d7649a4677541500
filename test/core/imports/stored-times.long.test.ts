import { describe, expect, it } from 'vitest';
import { StoreRemote } from '../../../core/clients/store-client/remote.ts';
import { atStoredTimes } from '../../../core/imports/stored-times.ts';
import * as servers from '../../store/servers.ts';
import { describeWithPeers } from '../../support/peers.ts';

const line = (value: number, ms: number, ns = 0): string =>
  `reading,device=a,site=home x\\ y=${value} ${BigInt(1.7e12 + ms) * 1_000_000n + BigInt(ns)}`;

function tests(start: () => Promise<servers.TestServer>): void {
  it('finds stored values across pages, and overwrites only one that has changed', async ({ onTestFinished }) => {
    const server = await start();
    onTestFinished(() => server.stop());
    const store = new StoreRemote(server.url, 'lattice', { username: servers.USERNAME, password: servers.PASSWORD });
    await store.ask('POST', '/query', { q: 'CREATE DATABASE lattice' });
    await store.write(Array.from({ length: 10_100 }, (_, ms) => line(1, ms, ms)).join('\n'), { db: 'lattice' });
    const file = [line(2, 0), line(1, 0, 1), line(3, 10_050), line(4, 20_000)].join('\n');
    const changed = [line(2, 0, 1), line(3, 10_050, 10_050), line(4, 20_000)].join('\n');
    expect(await atStoredTimes(file, store.select, false)).toBe(changed);
    expect(await atStoredTimes(file, store.select, true)).toBe(`${line(1, 0)}\n${changed}`);
    expect(await store.write(await atStoredTimes(line(1, 7), store.select, false), { db: 'lattice' })).toBeUndefined();
    const text = (field: string): string => `reading,device=a,site=home ${field} 1700000000000000000`;
    await store.write(text('level_text="low",sky_text_text="rain"'), { db: 'lattice' });
    const place = (field: string) => atStoredTimes(text(field), store.select, false);
    expect([await place('level_text_text="low"'), await place('sky_text="rain"')]).toEqual(['', '']);
    expect(await place('sky_text="grey"')).toBe(text('sky_text="grey"'));
  });
}

describe('the embedded store', () => tests(servers.startEmbedded));
describeWithPeers('InfluxDB', ['influxd'], () => tests(servers.startInfluxd));
