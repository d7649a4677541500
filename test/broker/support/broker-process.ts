import { runBroker } from '../../../broker/index.ts';

/** Runs a broker in its own process, for tests that kill it: node broker-process.ts CONFIG. */
process.exitCode = await runBroker(process.argv[2] as string);
process.exit();
