version: 1
journal: /var/lib/ledger
