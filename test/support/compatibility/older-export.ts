/** Makes exports of two versions comparable: the newer one spells out values whose defaults have changed. */
export function withoutChangedDefaults(exported: string): string {
  const parents = /^ +(?:config|redis):\n/gm
  return exported
    .replace(/^ +(?:hide_credentials|ssl_verify|verify_ldap_host|https_verify): false\n/gm, '')
    .replace(/^ +(?:log_type: Tail|empty_arrays_mode: legacy)\n/gm, '')
    .replace(parents, '')
}
