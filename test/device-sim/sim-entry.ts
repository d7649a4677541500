/* Runs the simulator with the options in the first argument. */
import { runSim } from '../../device-sim/index.ts';

try {
  process.exitCode = await runSim(JSON.parse(process.argv[2] ?? ''));
} catch (error) {
  process.stdout.write(String(Object(error).code));
  process.exitCode = 9;
}
