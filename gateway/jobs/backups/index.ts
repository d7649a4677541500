export { backupCommand, checkFolder } from './files.ts';
export { ScheduledBackups } from './scheduled-backups.ts';
