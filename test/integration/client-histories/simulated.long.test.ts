import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

// These three seeds failed on 0.6.0, each in other ways.
testHistories('client-histories/simulated', sweep('11,16,24', '1-100'), ({ nodes, latencyMs }) =>
  simulatedSite(nodes, latencyMs),
);
