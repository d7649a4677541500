import { expect, it } from 'vitest';
import { Latencies } from '../../../device-sim/summary/latencies.ts';

it('reports no percentile above the maximum', () => {
  const latencies = new Latencies();
  latencies.record(1_234.567);
  expect(latencies.percentiles()).toEqual({ p50: 1_234.567, p95: 1_234.567, p99: 1_234.567, max: 1_234.567 });
});
