import { BENCHMARKS } from './catalogue.ts';
import { refuse } from './program.ts';

const HELP = `Usage: npm run bench -- NAME [OPTIONS]

${Object.entries(BENCHMARKS)
  .map(([name, summary]) => `  ${name.padEnd(15)}${summary}`)
  .join('\n')}

For a benchmark's method and options: npm run bench -- NAME --help`;

// The name is removed, because the benchmark parses process.argv itself.
const [name = '--help'] = process.argv.splice(2, 1);
if (name === '--help' || name === '-h') console.log(HELP);
else if (Object.hasOwn(BENCHMARKS, name)) await import(`./${name}.ts`);
else refuse(`There is no benchmark "${name}".\n\n${HELP}`);
