import { expect, it } from 'vitest';
import { deliveryOf } from '../../../../dashboards/console/model/delivery.ts';
import { Delivery } from '../../../../gateway/pipeline/accounting/index.ts';

it("keeps one gap for a device's reports, which only a new loss reopens", () => {
  let delivery = new Delivery();
  const report = (id: string, fromMs: number, atMs: number) =>
    delivery.noteMemoryLoss('home', 'pi', { cause: 'SHIM_MEMORY_LOST', id, fromMs }, atMs);
  const shown = () => deliveryOf([{ delivery: delivery.status(() => true), deadLetters: 0 }])?.lostBy;
  report('a', 10, 20);
  report('b', 30, 40);
  expect(delivery.gaps).toMatchObject([{ count: null, fromMs: 10, toMs: 40 }]);
  expect(shown()).toEqual(['home/pi']);
  delivery.acknowledge('all');
  delivery = new Delivery(delivery.snapshot());
  report('b', 30, 50);
  expect(shown()).toEqual([]);
  report('c', 9_999, 60);
  expect(delivery.gaps).toMatchObject([{ acknowledged: false, fromMs: 60, toMs: 60 }]);
});
