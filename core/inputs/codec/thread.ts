import { serveCalls } from '../../base/process/sync-worker.ts';
import { CODEC_LIMITS, type Loaded, type Program, type Request, type Response } from './types.ts';

/* The thread that runs codecs, and reads CBOR and Protobuf. It loads each library only once a rule needs it. */

const CACHE_BYTES_MAX = 64 * 1_024 * 1_024;
/** The least recently used first. */
const loaded = new Map<string, Loaded>();

serveCalls<Request, Response>(async (request) => {
  try {
    return 'program' in request ? keep(request.id, await load(request.program)) : run(request);
  } catch (error) {
    const { name, message } = error as Error;
    // A trap in WebAssembly, or the end of the thread's stack, leaves the interpreter's stack pointer wrong.
    const isFatal = name === 'RuntimeError' || message.includes('call stack');
    return isFatal
      ? { error: `it is nested too deeply, or crashed the sandbox (${message})`, isFatal }
      : { error: message };
  }
});

async function load(program: Program): Promise<Loaded> {
  if (program.format === 'codec') return (await import('./quickjs.ts')).loadCodec(program);
  const read =
    program.format === 'cbor'
      ? (await import('./cbor.ts')).readCbor
      : (await import('./protobuf.ts')).protobufReader(program);
  return {
    bytes: 64 * 1_024 + 16 * program.source.length,
    run({ bytes }) {
      if (typeof bytes === 'string') return { error: bytes };
      try {
        return { json: JSON.stringify({ data: read(bytes) ?? null }) };
      } catch (error) {
        return { error: `the payload cannot be read as ${program.format} (${(error as Error).message})` };
      }
    },
  };
}

function keep(id: string, program: Loaded): Response {
  let bytes = [...loaded.values()].reduce((sum, each) => sum + each.bytes, program.bytes);
  for (const [oldest, each] of loaded) if (bytes > CACHE_BYTES_MAX && loaded.delete(oldest)) bytes -= each.bytes;
  loaded.set(id, program);
  return {};
}

function run({ id, input, stepsMax }: Exclude<Request, { program: Program }>): Response {
  const program = loaded.get(id);
  if (program === undefined) return { isUnknown: true };
  loaded.delete(id);
  loaded.set(id, program);
  const response = program.run(input, stepsMax);
  if ((response.json?.length ?? 0) <= CODEC_LIMITS.resultCharsMax) return response;
  return { error: `its result exceeds ${CODEC_LIMITS.resultCharsMax} characters`, isOverrun: true };
}
