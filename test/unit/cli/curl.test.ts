import { expect } from 'chai'
import { explainArguments } from '../../../src/cli/curl.ts'

describe('a curl command', () => {
  const cases: [curl: string, explain: string[]][] = [
    ['https://a.test/x', ['GET', 'https://a.test/x']],
    ['-sSL --max-time 5 a.test/x', ['GET', 'a.test/x']],
    ['-x http://proxy:3128 -o out -k https://a.test', ['GET', 'https://a.test']],
    ['-I https://a.test', ['HEAD', 'https://a.test']],
    [
      '-XPUT https://a.test -H apikey:1 --header b:2',
      ['PUT', 'https://a.test', '--header', 'apikey:1', '--header', 'b:2'],
    ],
    [
      'https://a.test -d a=1 --data b=2',
      [
        'POST',
        'https://a.test',
        '--header',
        'Content-Type: application/x-www-form-urlencoded',
        '--data',
        'a=1&b=2',
      ],
    ],
    [
      '-u me:secret -A robot -b a=1 --url https://a.test --consumer ann --exit-code',
      [
        'GET',
        'https://a.test',
        '--header',
        'Authorization: Basic bWU6c2VjcmV0',
        '--header',
        'User-Agent: robot',
        '--header',
        'Cookie: a=1',
        '--consumer',
        'ann',
        '--exit-code',
      ],
    ],
    ['-F file=@a.png https://a.test', ['POST', 'https://a.test']],
    ['-sT a.png a.test', ['PUT', 'a.test']],
    ['-G --data-urlencode q=a&b -d c=1 a.test/?x', ['GET', 'a.test/?x&q=a%26b&c=1']],
    [
      'a.test -d {} -H content-type:application/json --consumer=ann',
      ['POST', 'a.test', '--header', 'content-type:application/json', '--data', '{}', '--consumer', 'ann'],
    ],
    ['-s', ['GET']],
  ]
  for (const [curl, expected] of cases)
    it(`is explained: ${curl}`, () => expect(explainArguments(curl.split(' '))).to.deep.equal(expected))
})
