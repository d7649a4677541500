import { sweep } from '../../support/tier.ts';
import { testHistories } from './histories.ts';
import { simulatedSite } from './sites.ts';

// Seeds 11, 16 and 24 failed on 0.6.0, each in other ways. In 359, a cut-off node must keep a shared subscription's messages.
// In 373 and 801 three copies of a session merge, in 436 a will falls due as the network returns, and in 531 a stalled link holds
// QoS 0 messages. In 879 a shared message goes to a session in memory, and in 886 a node returns while its sessions are adopted.
// In 930 a QoS 0 message waits for a node that returns. In 937 and 945 a node fails as a session leaves it, in 954 the last node
// stops with wills due, in 967 a session in memory ends after PUBREC, and in 1159 a DISCONNECT waits for a stand-in.
// In 1986 a client reconnects and dies on a cut-off node, whose stand-in has published its earlier will.
// In 2847 a stand-in's copy advances a stream that a cut-off node had refused.
testHistories(
  'client-histories/simulated',
  sweep('16', '1-100,359,373,436,531,801,879,886,930,937,945,954,967,1159,1986,2847'),
  ({ nodes, latencyMs }) => simulatedSite(nodes, latencyMs),
);
