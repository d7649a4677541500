import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

// Node 2 adopts the sessions of node 1, and is cut off just before that node returns. In seed 23, shared messages are on their way to
// node 2. In seed 27, a client subscribes there to a filter that it has removed on another node.
// The seeds must leave a remainder of 3 when divided by 4, which gives three nodes with --ack replicated.
testHistories(
  'client-histories/lost-stand-in',
  sweep('27', '3,7,11,15,19,23,27,31,35,39,359,531'),
  ({ nodes, latencyMs }) => simulatedSite(nodes, latencyMs),
  {
    fixed: {
      faults: [
        { kind: 'pause', node: 1, fromMs: 6_000, toMs: 12_500 },
        { kind: 'partition', node: 2, fromMs: 11_000, toMs: 20_000 },
      ],
    },
  },
);
