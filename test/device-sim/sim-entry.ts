/* Runs the simulator of the module in the first argument, with the options in the second. */
const [module = '', options = ''] = process.argv.slice(2);
const { runSim }: typeof import('../../device-sim/index.ts') = await import(module);

try {
  process.exitCode = await runSim(JSON.parse(options));
} catch (error) {
  process.stdout.write(String(Object(error).code));
  process.exitCode = 9;
}
