import { z } from 'zod';
import { anyJson } from '../../protocol/any-json.ts';

// Apart from log-line.ts, which the console's bundle imports.
const logLineSchema = z.object({
  timeMs: z.number().optional().describe("By the device's clock. Absent in a notice, and in a line that is not JSON."),
  source: z
    .enum(['shim', 'program', 'notice'])
    .describe("`notice` is Lattice's remark about the log, such as that lines are missing."),
  level: z.string(),
  message: z.string(),
  fields: z.record(z.string(), anyJson),
});
export type LogLine = z.output<typeof logLineSchema>;

export const logPageSchema = z.object({
  lines: z.array(logLineSchema),
  cursor: z.string().describe('Pass it to the next request, to get only the lines after these.'),
  pollMs: z.number().describe('How long to wait before the next request.'),
});
export type LogPage = z.output<typeof logPageSchema>;
