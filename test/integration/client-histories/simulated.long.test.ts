import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

testHistories('client-histories/simulated', sweep('2-3', '1-100'), ({ nodes, latencyMs }) =>
  simulatedSite(nodes, latencyMs),
);
