import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

// Seeds 11, 16 and 24 failed on 0.6.0, each in other ways. In 359, a cut-off node must keep a shared subscription's messages.
// In 373 and 801 three copies of a session merge, in 436 a will falls due as the network returns, and in 531 a stalled link holds
// QoS 0 messages.
testHistories('client-histories/simulated', sweep('16,24,359', '1-100,359,373,436,531,801'), ({ nodes, latencyMs }) =>
  simulatedSite(nodes, latencyMs),
);
