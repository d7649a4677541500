import { vi } from 'vitest';

/** Runs a command in this process and captures what it prints. */
export async function outputOf<T>(command: () => Promise<T>): Promise<{ result: T; stdout: string; stderr: string }> {
  const output = { stdout: '', stderr: '' };
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((chunk) => {
      output[name] += chunk;
      return true;
    }),
  );
  try {
    return { result: await command(), ...output };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}
