import { expect, it } from 'vitest';
import { callSite } from '../../cli/clients/gateway-api.ts';
import { USERS } from '../../core/operations/users.ts';
import { startSite } from '../support/in-process/index.ts';

it("gives the console's defaults to the command line and the API", async () => {
  const { node } = await startSite({ at: '2031-03-10' });
  await expect(node.cli('price set water 2')).rejects.toThrow('needs a currency');
  await node.cli('price set electricity 0.3 --currency EUR');
  expect((await node.json('price set water 2')).prices).toMatchObject([
    { from: '2031-03-01', currency: 'EUR' },
    { from: '2031-03-01', currency: 'EUR' },
  ]);

  const options = { data: node.dataDir };
  await callSite(options, USERS.add, { body: { username: 'added' } });
  await node.cli('user invite invited');
  const users = (await callSite(options, USERS.list)).filter(({ username }) => /^(?:added|invited)$/.test(username));
  expect(users.map(({ role }) => role)).toEqual(['reader', 'reader']);
});
