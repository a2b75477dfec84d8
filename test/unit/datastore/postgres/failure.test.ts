import { expect } from 'chai'
import { endsConnection, isStatementError } from '../../../../src/datastore/postgres/failure.ts'

const says = (severity: string, code: string) =>
  Object.assign(new Error('from the server'), { severity, code })

describe('an error from the Postgres server', () => {
  it('keeps the connection if only a statement was rejected, in any language', () => {
    for (const severity of ['ERROR', 'FEHLER', 'ERREUR', 'ОШИБКА', '错误'])
      for (const code of ['23505', '42601', '40001', '57014'])
        expect(endsConnection(says(severity, code)), `${severity} ${code}`).to.equal(false)
  })

  it('closes the connection if the session is over, in any language', () => {
    const codes = ['57P01', '57P03', '08P01', '58030', '53100', 'XX000', '25P03']
    for (const severity of ['FATAL', 'PANIC', 'PANIK', '致命错误'])
      for (const code of codes)
        expect(endsConnection(says(severity, code)), `${severity} ${code}`).to.equal(true)
    expect(endsConnection(new Error('socket hang up'))).to.equal(true)
  })

  it('closes the connection to a demoted primary, although only a statement was rejected', () => {
    expect(isStatementError(says('ERROR', '25006'))).to.equal(true)
    expect(endsConnection(says('ERROR', '25006'))).to.equal(true)
  })

  it('counts as a rejected statement if its severity indicates that, whatever its code', () => {
    expect(isStatementError(says('ERROR', '53100'))).to.equal(true)
    expect(isStatementError(says('FEHLER', '53100'))).to.equal(false)
  })
})
