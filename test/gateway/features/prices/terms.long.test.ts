import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { startSite } from '../../../support/in-process/index.ts';

it('keeps the terms of the price before, until they are ended', async () => {
  const { node } = await startSite({ at: '2054-03-05T12:00Z', settings: { gateway: { timeZone: 'UTC' } } });
  const rows = Array.from({ length: 73 }, (_, at) => `${new Date(Date.UTC(2054, 2, 1, at)).toJSON()},${900 + at}`);
  await writeFile(`${node.dataDir}/main.csv`, ['time,energy (kWh)', ...rows].join('\n'));
  await node.cli(`store import ${node.dataDir}/main.csv`);
  await node.cli('meter set main:energy grid');
  const set = async (terms: string) => {
    const { revision, ...price } = (await node.json(`price set electricity ${terms}`)).prices.at(-1);
    return price;
  };
  const first = await set('0.3 --currency EUR --from 2054-01-01 --rate 00:00-06:00=0.1 --winter-time --standing 1/day');
  const later = { ...first, from: '2054-03-02', amount: 0.5 };
  expect(await set('0.4 --from 2054-03-02')).toEqual({ ...later, amount: 0.4 });
  expect(await set('0.5 --from 2054-03-02')).toEqual(later);
  expect(await node.json('energy --from 2054-03-02 --through 2054-03-02')).toMatchObject({
    current: { sections: [{ costs: [{ total: expect.closeTo(18 * 0.5 + 6 * 0.1 + 1) }] }] },
  });

  await expect(set('500 --per MWh --from 2054-04-01')).rejects.toThrow('give these again or end them: rates.');
  const plain = { quantity: 'electricity', from: '2054-04-01', amount: 0.6, currency: 'EUR', per: 'kWh', rates: [] };
  expect(await set('0.6 --from 2054-04-01 --no-rate')).toEqual({ ...plain, standing: first.standing });
  expect(await set('0.6 --from 2054-04-01 --no-standing')).toEqual(plain);
  expect(await set('0.6 --from 2054-04-01')).toEqual(plain);
});
