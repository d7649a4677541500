import { expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { StoreCheck } from '../../../../gateway/features/problems/store-check.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

it('finds the store down only when a query fails', async () => {
  const engine = await WebhookReceiver.start();
  engine.respond = (response) => void response.end('{"results":[{"statement_id":0}]}');
  const store = storeTargetSchema.parse({ driver: 'influx', url: new URL(engine.url).origin });
  const check = new StoreCheck({ config: { id: 'g1', site: 'home', store }, clock: systemClock } as never);
  expect(await check.queryError().finally(() => engine.stop())).toBeUndefined();
  expect(await check.queryError()).toContain('ECONNREFUSED');
});

it('remembers damage while the store is down', async () => {
  const engine = await WebhookReceiver.start();
  const store = storeTargetSchema.parse({ driver: 'embedded', url: new URL(engine.url).origin });
  const check = new StoreCheck({ config: { store }, clock: systemClock } as never);
  const damage = (status: number, problems: string[]): Promise<string[]> => {
    engine.respond = (response) => void response.writeHead(status).end(JSON.stringify({ problems }));
    return check.damage(status !== 200);
  };
  const seen = [await damage(200, ['lost']), await damage(503, []), await damage(200, [])];
  await engine.stop();
  expect(seen).toEqual([['lost'], ['lost'], []]);
});
