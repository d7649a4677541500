export { backupCommand } from './files.ts';
export { ScheduledBackups } from './scheduled-backups.ts';
