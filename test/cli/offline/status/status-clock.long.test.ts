import { expect, it } from 'vitest';
import { meshStatus } from '../../../../cli/offline/status/status.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { OPERATOR, startBroker } from '../../../broker/support/harness.ts';
import { ShiftedClock } from '../../../support/shifted-clock.ts';

const HOUR_MS = 3_600_000;

it('reports a broker as alive when its mesh time lags the wall clock, as after a suspend', async () => {
  const { port } = await startBroker({ id: 'b1' }, { clock: new ShiftedClock(-HOUR_MS) });
  const { brokers, brokersDown } = await meshStatus(
    {
      ready: true,
      ...OPERATOR,
      site: 'home',
      console: '',
      dataDir: '',
      gateways: [],
      brokers: [{ id: 'b1', host: '127.0.0.1', port, wsPort: 1, pid: 0 }],
      store: { url: '', db: '', pid: 0 },
    },
    systemClock,
  );
  expect(brokersDown).toEqual([]);
  expect(brokers.map(({ id }) => id)).toEqual(['b1']);
});
