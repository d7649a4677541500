import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

// The first three seeds failed on 0.6.0, each in other ways. In the last, a cut-off node must keep a shared subscription's messages.
testHistories('client-histories/simulated', sweep('11,16,24,359', '1-100'), ({ nodes, latencyMs }) =>
  simulatedSite(nodes, latencyMs),
);
