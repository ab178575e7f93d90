"""Clients of language models, which agents can use: OpenAI-compatible endpoints, and LangChain.

Belongs here: one module for each API of models; its dependencies are extras of effactor.
Does not belong here: the interface `LanguageModel`, and the agent that asks a model (they are in
`effactor.agents.models`).
"""
