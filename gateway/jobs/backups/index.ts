export { backupCommand, commandResult, type Run, spawnCommand } from './command.ts';
export { guardDrive, isUnmounted, lacksDrive, whyUnwritable } from './drives.ts';
export { DRIVE_FOLDER } from './files.ts';
export { monthOfReadings } from './needs-copy.ts';
export { openRemote, remoteFolderOf } from './rclone.ts';
export { checkedHostKeys } from './rclone-config.ts';
export { HOST_KEY_MARK, readRecoveryKey } from './recovery.ts';
export { ScheduledBackups } from './scheduled-backups.ts';
export { KEY as BACKUPS_KEY, schedulesSnapshots } from './setting.ts';
