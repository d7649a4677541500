import { expect, it, onTestFinished } from 'vitest';
import { TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { firstOf } from '../support/tier.ts';
import { SESSION } from './copies-scenario.ts';
import { extractData, releases } from './releases.ts';
import { command, connectTo } from './scenario.ts';
import { HISTORY, rows } from './serve-scenario.ts';

it.each(firstOf(releases('copies.tar.gz').toReversed()))(
  "recovers a lost broker's readings and session from journal copies of %s",
  async (release) => {
    const mesh = await TestMesh.prepare();
    onTestFinished(() => mesh.destroy());
    extractData(release, mesh.dataDir, 'copies.tar.gz');
    await mesh.up('--no-demo');
    await expect
      .poll(() => rows(mesh, `SELECT temperature FROM reading WHERE device = 'freezer'`), { timeout: 60_000 })
      .toEqual(HISTORY.map(({ ts, temperature }) => [ts, temperature]));
    await patiently(() => command(mesh, 'status'), 60_000, 500);

    const { username, password } = mesh.endpoints;
    const { clientId, ...message } = SESSION;
    const { client, sessionPresent, messages } = await connectTo(mesh, { username, password, clientId, clean: false });
    expect(sessionPresent).toBe(true);
    await expect.poll(() => messages).toMatchObject([message]);
    await client.endAsync();
  },
);
