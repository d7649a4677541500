/** Ends a TypeScript file whose types `lattice deploy` has removed, so that a Pi needs neither the support nor the memory for that. */
export const STRIPPED_MARK = '\n// Types removed by lattice deploy.\n';

/**
 * Loads the library behind Node.js's own type stripping, which builds such as Debian's omit. Types become spaces, so lines keep their
 * numbers. The function throws a SyntaxError whose stack starts with FILE:LINE.
 */
export async function typeStripper(): Promise<(text: string, file: string) => string> {
  const { transformSync } = await import('amaro');
  return (text, file) => {
    // The shim's bundle omits the library.
    if (typeof transformSync !== 'function')
      throw new Error('This Node.js cannot run TypeScript. Send the file with `lattice deploy`');
    try {
      return transformSync(text, { mode: 'strip-only' }).code;
    } catch (fault) {
      const { message, startLine: line } = fault as { message: string; startLine: number };
      throw Object.assign(new SyntaxError(message), { stack: `${file}:${line}`, loc: { line } });
    }
  };
}
