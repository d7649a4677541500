import { testHistories } from './histories.ts';
import { processSite } from './sites.ts';

// These mostly wait, so `--maxConcurrency` of them run at a time.
testHistories('client-histories/processes', '1-4', ({ nodes }) => processSite(nodes), { concurrent: true });
