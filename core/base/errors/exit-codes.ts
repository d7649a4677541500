import { codeOf, LatticeError, messageOf } from './lattice-error.ts';

export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  unreachable: 3,
  refused: 4,
  lockLost: 5,
  unfinished: 5,
  drift: 6,
} as const;

export function exitCodeOf(error: unknown): number {
  if (!(error instanceof LatticeError)) return EXIT.failed;
  if (error.exitCode !== undefined) return error.exitCode;
  switch (error.code) {
    case 'USAGE':
    case 'ALERT_RULE_INVALID':
    case 'AUTOMATION_INVALID':
    case 'SWITCH_UNKNOWN':
    case 'CONFIG_INVALID':
    case 'CONFIG_UNREADABLE':
    case 'CERTIFICATE_INVALID':
    case 'FILE_INVALID':
    case 'SCENARIO_INVALID':
    case 'DEVICE_METHOD_UNKNOWN':
    case 'DEVICE_ARGUMENTS_INVALID':
      return EXIT.usage;
    case 'UNREACHABLE':
    case 'RUNTIME_UNAVAILABLE':
    case 'STORE_UNREACHABLE':
    case 'GRAFANA_UNREACHABLE':
    case 'GRAFANA_AUTH':
    case 'GRAFANA_NO_STORE':
    case 'STORE_MISCONFIGURED':
    case 'COORDINATION_UNAVAILABLE':
    case 'COORDINATION_TIMEOUT':
    case 'AUTH_FAILED':
    case 'TOKEN_INVALID':
    case 'TOKEN_EXPIRED':
    case 'TOKEN_USED':
    case 'NODE_UNREACHABLE':
    case 'VERSION_MISMATCH':
    case 'DEVICE_UNKNOWN':
    case 'DEVICE_OFFLINE':
    case 'DEVICE_CALL_LATE':
      return EXIT.unreachable;
    case 'LOCK_TIMEOUT':
    case 'REFUSED_FOR_SAFETY':
    case 'NODE_REMOVED':
    case 'DATA_LOCKED':
    case 'FORMAT_UNSUPPORTED':
    case 'ENCRYPTION_KEY_MISSING':
    case 'ENCRYPTION_KEY_WRONG':
    case 'ACCOUNT_EXISTS':
    case 'ALERT_RULE_EXISTS':
    case 'ALERT_CONTACT_CONFLICT':
    case 'AUTOMATION_CONFLICT':
      return EXIT.refused;
    case 'FLASH_UNFINISHED':
      return EXIT.unfinished;
    case 'LOCK_LOST':
      return EXIT.lockLost;
    default:
      return EXIT.failed;
  }
}

/** The error to show to the user: a full disk even if it was wrapped in another error, and INTERNAL for an error without a code. */
export function reportedAs(error: unknown): LatticeError {
  const cause = error instanceof LatticeError ? error.cause : error;
  if (!(cause instanceof LatticeError) && codeOf(cause) === 'DISK_FULL') {
    const remedy = 'Free disk space, then repeat the command.';
    return new LatticeError('DISK_FULL', messageOf(error).replace(/\.?$/, '.'), { remedy });
  }
  return error instanceof LatticeError ? error : new LatticeError('INTERNAL', messageOf(error), { remedy: '' });
}

/** Formats an error as one line: code, message, remedy. */
export const errorLine = (error: unknown): string => reportedAs(error).toLine().trimEnd();
