/** The backup itself is damaged, as opposed to being unreachable. */
export class DamagedBackup extends Error {
  override readonly name = 'DamagedBackup';
}
