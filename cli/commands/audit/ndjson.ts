import { createReadStream } from 'node:fs';
import { AuditVerifier, type Trust, type Verdict } from '../../../core/auth/audit/verify.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';

/** Line length limit. It exceeds the largest value in the KV store, and so any audit log entry. */
const LINE_BYTES_MAX = 2 * 1024 * 1024;

/** Verifies an exported audit log (NDJSON, from auditLogLines) line by line. Rejects with DATA_UNUSABLE if the file cannot be read. */
export async function verifyAuditLogFile(path: string, trust: Trust): Promise<Verdict> {
  try {
    return await verifyAuditLogBytes(createReadStream(path), trust);
  } catch (cause) {
    throw new LatticeError('DATA_UNUSABLE', `${path}: ${messageOf(cause)}.`, { cause });
  }
}

export async function verifyAuditLogBytes(chunks: AsyncIterable<Uint8Array>, trust: Trust): Promise<Verdict> {
  const verifier = new AuditVerifier(trust);
  // Decode strictly: replacement characters could hide a modified byte.
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(0x0a); end !== -1; end = rest.indexOf(0x0a)) {
      if (!addLine(verifier, decoder, rest.subarray(0, end))) return verifier.verdict();
      rest = rest.subarray(end + 1);
    }
    if (rest.length > LINE_BYTES_MAX) {
      verifier.fail('form', `a line of more than ${LINE_BYTES_MAX} bytes`);
      return verifier.verdict();
    }
  }
  if (rest.length > 0) verifier.fail('form', 'the last line is unterminated');
  return verifier.verdict();
}

function addLine(verifier: AuditVerifier, decoder: TextDecoder, line: Uint8Array): boolean {
  try {
    return verifier.addLine(decoder.decode(line));
  } catch {
    return verifier.fail('form', 'the line is not valid UTF-8');
  }
}
