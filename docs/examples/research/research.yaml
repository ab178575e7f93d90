# The same flow as in research.py. To check and draw it:
#   effactor flow validate research.yaml --registry researchers
#   effactor flow draw research.yaml --registry researchers
flow:
  - agent: Search
    timeout: 5
  - retry: recurs(2)
  - loop:
      body:
        - Writer
        - flat_map:
            - FactChecker
            - zip: Critic
        - map: judge
      max_iter: 4
  - recover: settle
