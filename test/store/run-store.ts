import { runStore } from '../../store/main.ts';

/** Runs the embedded store in its own process, for tests that kill it. */
process.exitCode = await runStore(process.argv[2] as string);
